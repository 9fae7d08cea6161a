// @module-tag ci
// @module-tag data-safety
// @module-tag sites

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { Finding } from '../../src/base/errors/finding.ts';
import { binariesFor } from '../kit/binaries.ts';
import { fill, forEachKey } from '../kit/bulk.ts';
import { atNight, nightlyTest } from '../kit/nightly.ts';
import { SitePair } from '../kit/sites/site-pair.ts';
import { until } from '../kit/until.ts';
import { outgrowLog, shortLog } from './snapshot-helpers.ts';

const programs = await binariesFor('3.6');
const timeout = 300_000;

const learnerOf = async ({ source }: SitePair): Promise<string | undefined> =>
  /^(\w+),.*true$/m.exec(await source.etcdctl(['member', 'list']))?.[1];

test.for([['source', 'b'], ...(atNight('drill', [['standby', 'a']]) ?? [])] as const)(
  'after a firewall reset, clients of the standby are served under load (far: %s)',
  { timeout },
  async ([, syncerSite]) => {
    const syncerArgs = ['--forward-writes'];
    await using pair = await SitePair.start({ configuration: 'replica', syncerSite, syncerArgs });
    await pair.replicate();
    await pair.sites.b.resetFirewall();
    await pair.untilReplicated();
    const { source, destination } = pair;
    await Promise.all([
      fill({ endpoints: source.endpoints, from: 0, to: 5_000 }, String),
      forEachKey({ endpoints: destination.endpoints, from: 0, to: 1_000 }, (client, number) =>
        client.put(`forwarded/${number}`).value('x').exec(),
      ),
    ]);
    const keys = await destination.etcdctl(['get', 'forwarded/', '--prefix', '--keys-only']);
    expect(keys.match(/forwarded/g)).toHaveLength(1_000);
  },
);

describe('a snapshot on a dead connection', { timeout }, () => {
  /** Makes the learner need a snapshot from the leader, and resets the firewall while that arrives. */
  async function stallSnapshot(pair: SitePair): Promise<void> {
    const { source, syncer, sites } = pair;
    await pair.replicate();
    // Until its streams are closed, the leader may still deliver the entries.
    const closed = syncer.untilLogged('no data received');
    await sites.line.cut();
    await closed;
    const value = (): string => randomBytes(3_000).toString('base64');
    await fill({ endpoints: source.endpoints, from: 0, to: 2_000 }, value);
    await outgrowLog(source, programs);
    await sites.line.limitRate(4);
    const before = sites.line.bytesFrom('a');
    await sites.line.heal();
    await until(() => sites.line.bytesFrom('a') > before + 3_000_000, 'the snapshot', 120_000);
    await sites.b.resetFirewall();
    await sites.line.limitRate(100);
  }

  test.for([['raft', 1], ...(atNight('drill', [['replica', 2]]) ?? [])] as const)(
    '%s with %i instances replaces its learner when a snapshot stalls',
    async ([configuration, instances]) => {
      const sourceFlags = shortLog(programs);
      await using pair = await SitePair.start({ configuration, instances, programs, sourceFlags });
      await stallSnapshot(pair);
      const stalled = await learnerOf(pair);
      await pair.untilReplicated(150_000);
      expect(pair.syncers.map(({ output }) => output).join()).toContain('SNAPSHOT_STALLED');
      expect(await learnerOf(pair)).not.toBe(stalled);
    },
  );
});

nightlyTest('drill')('short flashes cause no takeover', { timeout }, async () => {
  await using pair = await SitePair.start({ configuration: 'raft', instances: 2 });
  await pair.replicate();
  await pair.syncers[1]?.until(({ verdict }) => verdict?.state === 'good');
  // An instance does not step down in its first 10 s.
  await sleep(10_000);
  for (const flashMs of [2_400, 6_000]) {
    await pair.sites.line.cut();
    await sleep(flashMs);
    await pair.sites.line.heal();
    await pair.untilReplicated();
    await sleep(6_000);
    expect((await pair.syncers[1]?.status())?.phase, `after ${flashMs} ms`).toBe('passive');
  }
});

describe('large packets that are dropped silently', { timeout }, () => {
  async function mtuFinding(pair: SitePair, name = 'MTU'): Promise<Finding | undefined> {
    const preflight = pair.command(['preflight', '--json', ...pair.argsOf()]);
    await preflight.exited();
    const { findings } = JSON.parse(preflight.stdout) as { findings: Finding[] };
    return findings.find(({ check }) => check === name);
  }

  nightlyTest('drill').for([
    ['from the source', { configuration: 'raft' }, 'a'],
    ['with TLS', { configuration: 'watch', hasTls: true }, 'a'],
    ['to the standby', { configuration: 'replica', syncerSite: 'a' }, 'a'],
  ] as const)('preflight finds an MTU black hole %s', async ([, options, from]) => {
    await using pair = await SitePair.start(options);
    expect(await mtuFinding(pair)).toMatchObject({ state: 'ok' });
    await pair.sites.line.dropLargerThan(1_400, from);
    expect(await mtuFinding(pair)).toMatchObject({ state: 'error', code: 'MTU_BLACK_HOLE' });
    if (options.configuration === 'raft')
      expect(await mtuFinding(pair, 'source peer MTU')).toMatchObject({ code: 'MTU_BLACK_HOLE' });
  });

  async function expectDiagnosis(pair: SitePair): Promise<void> {
    await pair.replicate();
    await pair.sites.line.dropLargerThan(1_400);
    await pair.write('/large', 'x'.repeat(20_000));
    await pair.syncer.until(({ verdict }) => verdict?.code === 'MTU_BLACK_HOLE', 120_000);
    await pair.sites.line.heal();
    await pair.untilReplicated();
    expect(pair.syncer.output).not.toContain('SNAPSHOT_STALLED');
  }

  nightlyTest('drill').for([
    ['raft', 'b'],
    ['replica', 'a'],
  ] as const)('the verdict of %s names an MTU black hole', async ([configuration, syncerSite]) => {
    await using pair = await SitePair.start({ configuration, syncerSite });
    await expectDiagnosis(pair);
  });

  nightlyTest('drill')(
    'both find one on the way to ZooKeeper',
    { tags: ['zookeeper'] },
    async () => {
      const syncerArgs = ['--source-client-endpoints=10.0.0.1:2181'];
      await using pair = await SitePair.start({ configuration: 'zookeeper', syncerArgs });
      expect(await mtuFinding(pair)).toMatchObject({ state: 'ok' });
      await expectDiagnosis(pair);
      await pair.sites.line.dropLargerThan(1_400, 'a');
      expect(await mtuFinding(pair)).toMatchObject({ code: 'MTU_BLACK_HOLE' });
    },
  );
});
