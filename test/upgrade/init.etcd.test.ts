// @module-tag ci

// Upgrades of a pair that `init` has set up.
import { describe, expect, test } from 'vitest';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { KEEP_HISTORY } from './history-commands.ts';
import { expectNoCopy, NEW_KEY } from './mirror-checks.ts';
import { expectNotSeeded } from './replica-checks.ts';
import { DATA, INIT_FILE, Sample } from './sample.ts';
import { testFrom } from './test-from.ts';

async function expectReplicatingWithFile(sample: Sample): Promise<void> {
  const flags = sample.configFlags(INIT_FILE);
  const service = sample.command(['run', ...flags, KEEP_HISTORY]);
  const replicates = async (): Promise<undefined> => {
    await sample.untilReplicating(flags);
    await sample.source.put(NEW_KEY, 'after the upgrade');
    await sample.destination.untilValue(NEW_KEY, 'after the upgrade');
  };
  expect(await Promise.race([service, replicates()]), 'the exit of run').toBeUndefined();
}

describe.concurrent('run continues with the configuration that init wrote', () => {
  test('0061478, mirror mode, addresses 1', async () => {
    await using sample = await Sample.restore('0061478/init');
    // Read directly, because the program uses the file only while no name server responds.
    expect(await new DataDir(sample.dataDir()).addresses.read()).toEqual({
      localhost: ['127.0.0.1'],
    });
    await expectNoCopy(sample, [NEW_KEY], () => expectReplicatingWithFile(sample));
  });

  nightlyTest('other-release').each(['5d14ad3', 'a609976', '13de396'])(
    '%s, mirror mode',
    async release => {
      await using sample = await Sample.restore(`${release}/init`);
      await expectNoCopy(sample, [NEW_KEY], () => expectReplicatingWithFile(sample));
    },
  );

  testFrom(['13de396', 'a609976', '0061478', '5d14ad3'], 'replica mode', async release => {
    await using sample = await Sample.restore(`${release}/replica-init`);
    await expectReplicatingWithFile(sample);
    expect(await sample.destination.keys(DATA)).toEqual(await sample.source.keys(DATA));
    await expectNotSeeded(sample.destination);
  });
});

for (const name of firstVariant(['replica-init', 'init']))
  testFrom(['13de396'], `${name}: the emergency kit can fail over`, async release => {
    await using sample = await Sample.restore(`${release}/${name}`);
    const status = () =>
      sample.output(['status', '--config=etcd-syncer.emergency-kit/config.yaml']);
    // A replica's members accept a login only while they have a leader.
    if (name === 'replica-init')
      expect(await status()).toContain('Repeat this command while etcd-syncer is replicating');
    await expectReplicatingWithFile(sample);
    expect(await status()).toContain('This kit can fail over');
  });
