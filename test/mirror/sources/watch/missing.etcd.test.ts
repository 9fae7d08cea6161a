// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { availableReleases, binariesFor } from '../../../kit/binaries.ts';
import { forEachKey } from '../../../kit/bulk.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { firstRelease, nightlyTest } from '../../../kit/nightly.ts';
import { Pair } from '../../../kit/pair.ts';
import { PromotePair } from '../../../kit/promote-pair.ts';
import { until } from '../../../kit/until.ts';

const releases = await availableReleases();

/** The source's current revision. */
async function revisionOf({ source }: Pair): Promise<number> {
  const printed = await source.etcdctl(['get', 'any', '-w', 'fields']);
  return Number(/"Revision" : (\d+)/.exec(printed)?.[1]);
}

async function comparisons({ syncer }: Pair): Promise<number> {
  const text = await syncer.get('/metrics');
  return Number(/^etcd_syncer_source_comparisons_total (\d+)/m.exec(text)?.[1]);
}

/** Versions that silently lose events, and one that does not. */
const lossy = releases.filter(({ version }) => ['3.4.23', '3.5.16', '3.5.30'].includes(version));

test.each(firstRelease(lossy))(
  '$version: replicates a delete whose exact revision was compacted while the syncer was down',
  async release => {
    await using pair = await Pair.start({ source: release, destination: release, isWatched: true });
    const { source, syncer } = pair;
    for (const key of ['stays', 'goes']) await source.etcdctl(['put', key, 'x']);
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGKILL');
    await source.etcdctl(['del', 'goes']);
    await source.etcdctl(['compact', String(await revisionOf(pair))]);
    syncer.start();
    await syncer.caughtUp();
    // The comparison runs after all received events. If the delete did arrive, it runs at the next
    // write.
    expect(await pair.settledDifferences()).toEqual([]);
    await syncer.until(({ watch }) => release.version === '3.5.30' || watch?.comparisons === 1);
  },
);

const losing = lossy.filter(({ version }) => version !== '3.5.30');

nightlyTest('other-release').each(firstRelease(losing))(
  '$version: recovers each time a compaction overtakes the watch',
  async release => {
    await using pair = await Pair.start({ source: release, destination: release, isWatched: true });
    const { source, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    for (let round = 0; round < 2; round += 1) {
      const before = await comparisons(pair);
      syncer.signal('SIGSTOP');
      // More than the sockets and the member's channel can buffer, so the rest must come from its
      // history.
      await forEachKey({ endpoints: source.endpoints, from: 0, to: 1_800 }, (client, i) =>
        i % 7 === round
          ? client
              .delete()
              .key(`k${i % 600}`)
              .exec()
          : client
              .put(`k${i % 600}`)
              .value(`${round} ${i}`.padEnd(10_000))
              .exec(),
      );
      await source.etcdctl(['compact', '--physical', String(await revisionOf(pair))]);
      syncer.signal('SIGCONT');
      await until(async () => (await comparisons(pair)) > before, 'a comparison');
      expect(await pair.settledDifferences()).toEqual([]);
    }
    expect(syncer.output).toContain('SOURCE_EVENTS_LOST');
  },
);

test('a key whose delete was lost just before the source went idle does not survive promotion', async () => {
  const release = await binariesFor('3.4');
  await using setup = await PromotePair.start({
    source: release,
    destination: release,
    isWatched: true,
  });
  const { source, destination, syncer } = setup.pair;
  await using link = await FaultLink.start(source.endpoints[0]);
  await source.etcdctl(['put', 'goes', 'x']);
  syncer.start([`--source-endpoints=${link.url}`]);
  await syncer.caughtUp();
  syncer.signal('SIGSTOP');
  link.reset();
  await source.etcdctl(['del', 'goes']);
  await source.etcdctl(['compact', '--physical', String(await revisionOf(setup.pair))]);
  await source.etcdctl(['put', 'last', 'x']);
  syncer.signal('SIGCONT');
  await until(
    async () => (await destination.etcdctl(['get', 'last'])) !== '',
    'the last write to be replicated',
  );
  // The loss is repaired immediately only if it was detected before the last write arrived.
  const { code, status } = await setup.promote(['--source=watch']);
  if (code !== 0) {
    expect(JSON.stringify(status)).toContain('PROMOTE_BEHIND');
    await syncer.until(({ phase }) => phase === 'catching-up' || phase === 'stalled');
    await source.etcdctl(['put', 'any', 'x']);
    await syncer.caughtUp();
    expect((await setup.promote(['--source=watch'])).code).toBe(0);
  }
  expect(await destination.etcdctl(['get', 'goes'])).toBe('');
});

nightlyTest('other-release')(
  'a compaction that lost no events does not block promotion from an idle source',
  async () => {
    const release = await binariesFor('3.4');
    await using setup = await PromotePair.start({
      source: release,
      destination: release,
      isWatched: true,
    });
    const { source, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    for (const key of ['a', 'b']) await source.etcdctl(['put', key, 'x']);
    await source.etcdctl(['compact', String(await revisionOf(setup.pair))]);
    expect(await setup.promote(['--source=watch'])).toMatchObject({
      code: 0,
      status: { complete: true },
    });
  },
);

// The simulation has etcd 3.6.
nightlyTest('other-release').each(releases.slice(-1))(
  '$version: an idle prefix does not block a busy one',
  async release => {
    const syncerArgs = ['--prefix=busy/', '--prefix=quiet/'];
    await using pair = await Pair.start({
      source: release,
      destination: release,
      isWatched: true,
      syncerArgs,
    });
    const { source, destination, syncer } = pair;
    for (let round = 0; round < 4; round += 1) {
      // A watch that starts in the past gets no progress notification until it has caught up.
      await source.etcdctl(['put', 'busy/a', `value ${round}`]);
      syncer.start();
      await syncer.caughtUp();
      expect(await destination.etcdctl(['get', 'busy/a'])).toContain(`value ${round}`);
      await syncer.kill('SIGTERM');
    }
  },
);
