// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { EtcdCluster } from '../../kit/cluster.ts';
import { outputOf } from '../../kit/program.ts';
import { until } from '../../kit/until.ts';
import { programs, run } from '../../replication/rehearsal-kit.ts';
import { startSites, untilKeys, valuesAt } from './kit.ts';

/** A watch with a prefix does not see a copier's checkpoint, so its standby has no copy of it. */
const PAIRS = { 'filtered watch': ['--source=watch', '--prefix=/'], raft: [] };

type Decision = 'promoted' | 'merged';
/** What becomes of a copier during the failover. An `upgraded` one has no copy in its directory yet. */
type Fate = 'running' | 'restarted' | 'emptied' | 'upgraded';
type Copier = readonly [Decision, Fate];

const FATES: readonly Fate[] = ['running', 'restarted', 'emptied', 'upgraded'];
const ROWS: readonly (readonly [keyof typeof PAIRS, readonly Copier[]])[] = [
  ['filtered watch', FATES.map(fate => ['promoted', fate])],
  ['filtered watch', FATES.map(fate => ['merged', fate])],
  [
    'raft',
    [
      ['promoted', 'emptied'],
      ['promoted', 'running'],
      ['merged', 'emptied'],
      ['merged', 'upgraded'],
    ],
  ],
];

type Sites = Awaited<ReturnType<typeof startSites>>;

/** Starts a copier into A, and lets clients write among its keys. */
async function startCopier(sites: Sites, source: EtcdCluster, [decision, fate]: Copier) {
  const prefix = `/${decision}-${fate}/`;
  const checkpointPrefix = `__etcd_syncer__${prefix}`;
  const syncer = await sites.createCopier([
    ...['--source=watch', `--source-endpoints=${source.endpoints}`, '--auth=skip'],
    ...[`--prefix=${prefix}`, `--checkpoint-prefix=${checkpointPrefix}`],
  ]);
  await run(source, `put ${prefix}copied old`);
  syncer.start(decision === 'merged' ? ['--on-nonempty=merge'] : []);
  await syncer.caughtUp();
  if (decision === 'merged') {
    await syncer.kill('SIGTERM');
    syncer.start();
    await syncer.caughtUp();
  } else {
    await outputOf(['promote', `--data-dir=${syncer.dataDir}`]);
    await run(sites.a, `put ${prefix}copied new`);
  }
  await run(sites.a, `put ${prefix}before client`);
  return { syncer, decision, fate, prefix, checkpointPrefix };
}

type Started = Awaited<ReturnType<typeof startCopier>>;

async function expectStop({ syncer }: Started, code: string): Promise<void> {
  syncer.start();
  expect(await syncer.exited(), syncer.output).toBe(3);
  expect(syncer.output).toContain(code);
}

test.each(ROWS)(
  "behind a %s pair, a failover keeps the clients' keys of %j",
  { timeout: 240_000 },
  async (pair, rows) => {
    await using source = await EtcdCluster.start({ programs });
    await using sites = await startSites('mirror', PAIRS[pair]);
    const { b } = sites;
    const copiers = await Promise.all(rows.map(row => startCopier(sites, source, row)));
    if (pair === 'raft')
      await until(async () => {
        const copies = Object.entries(await valuesAt(b, '__etcd_syncer__/')).filter(
          ([key, value]) => key.includes('/copiers/') && /"(promoted|keeps_foreign)"/.test(value),
        );
        return copies.length === rows.length;
      }, "the copies of the copiers' checkpoints");
    for (const { syncer, fate } of copiers) {
      if (fate !== 'running') await syncer.kill();
      if (fate === 'emptied') rmSync(syncer.dataDir, { recursive: true });
      if (fate === 'upgraded') rmSync(join(syncer.dataDir, 'last-checkpoint.json'));
    }
    await sites.loseA();
    await sites.failOver();
    await sites.gateway.untilServing('destination');

    const check = async (copier: Started): Promise<void> => {
      const { syncer, decision, fate, prefix, checkpointPrefix } = copier;
      await run(b, `put ${prefix}after client`);
      await run(source, `put ${prefix}later source`);
      const before = await valuesAt(b, prefix);
      expect(Object.keys(before)).toContain(`${prefix}before`);
      const knowsNothing = pair !== 'raft' && (fate === 'emptied' || fate === 'upgraded');
      if (knowsNothing) {
        await expectStop(copier, fate === 'emptied' ? 'DEST_NOT_EMPTY' : 'DEST_CHECKPOINT_LOST');
        expect(await valuesAt(b, prefix)).toEqual(before);
        if (decision === 'promoted') return;
        if (fate === 'upgraded') {
          const [, reset = ''] = /`etcd-syncer (reset [^`]+)`/.exec(syncer.output) ?? [];
          await outputOf([...reset.split(' '), '--yes']);
        }
        syncer.start(['--on-nonempty=merge']);
      } else if (decision === 'promoted') {
        if (fate === 'running') {
          const hasCheckpoint = async () => Object.keys(await valuesAt(b, checkpointPrefix)).length;
          await until(async () => (await hasCheckpoint()) > 0, 'the checkpoint at the successor');
          await syncer.kill();
        }
        await expectStop(copier, 'DEST_PROMOTED');
        expect(await valuesAt(b, prefix)).toEqual(before);
        return;
      } else if (fate !== 'running') syncer.start();
      await untilKeys(b, prefix, 'after before copied later');
      await syncer.until(({ destination }) => destination?.consistent === true);
      await untilKeys(b, prefix, 'after before copied later');
    };
    await Promise.all(copiers.map(check));
  },
);
