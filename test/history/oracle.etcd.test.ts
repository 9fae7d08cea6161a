// @module-tag ci
// @module-tag data-safety

import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { nightlyTest } from '../kit/nightly.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { Dice } from '../oracle/dice.ts';
import { clearAlarms, startPair } from '../oracle/end-to-end.ts';
import { Generator } from '../oracle/generate.ts';
import { PASSWORDS } from '../oracle/generate-auth.ts';
import { OracleLoad } from '../oracle/load.ts';
import { run, startRestored, untilRecorded } from './commands.ts';
import { keepingRoot, rootOf } from './oracle-load.ts';

const SEED = Number(process.env.HISTORY_SEED ?? 55);
const RESTORES = 20;
const UNDOS = 6;

test.each(await releasesForLongSuites(1))(
  'on $version, restores after a random load equal the source at their revisions',
  async programs => {
    await using pair = await startPair(programs, programs);
    const { source, syncer } = pair;
    const [member] = source.members;
    const restart = async (retention: string): Promise<void> => {
      await syncer.kill('SIGKILL');
      const peers = ['--source-endpoints=', `--source-peers=${member?.peerUrl}`];
      syncer.start([...peers, `--history-retention=${retention}`]);
    };
    await restart('2s');
    await untilRecorded(syncer);
    const generator = new Generator({ seed: SEED, line: programs.line, memberIds: [] });
    const load = new OracleLoad(keepingRoot(generator), source.endpoints, SEED, 8);
    using _load = { [Symbol.dispose]: () => load.close() };
    const root = rootOf(load);
    await load.run(generator.preparations, 1);

    // All restores from the data directory start at a base that was rolled forward twice.
    for (let roll = 0; roll < 2; roll += 1) {
      await load.run(250);
      await clearAlarms(load, []);
      const revision = await root.put();
      await syncer.until(
        ({ history }) => (history?.windows[0]?.from_revision ?? 0) >= revision,
        180_000,
      );
    }
    const dice = new Dice(SEED);
    const samples = [];
    while (samples.length < RESTORES) {
      const isKilled = samples.length % 7 === 0;
      await Promise.all([load.run(1 + dice.roll(100)), isKilled && restart('1h')]);
      await clearAlarms(load, []);
      await until(root.revokeShortLeases, 'the end of the short leases');
      // etcd answers for the revision of a compaction from a cache.
      await root.put();
      const sample = await root.read();
      if ((await root.put()) === sample.revision + 1) samples.push(sample);
    }
    await syncer.caughtUp();
    await untilRecorded(syncer);
    expect(new Set(samples.map(each => each.compact_revision)).size).toBeGreaterThan(1);

    const fromWal = [`--from-wal=${member?.dataDir}`, `--etcd-version=${programs.version}`];
    const restores = [
      ...samples.map(sample => ({ sample, input: [`--data-dir=${syncer.dataDir}`] })),
      { sample: dice.pick(samples), input: fromWal },
    ];
    for (const { sample, input } of restores) {
      const args = [...input, `--revision=${sample.revision}`];
      const ctlFlags = [`--user=root:${PASSWORDS[0]}`];
      await using restored = await startRestored(programs, args, { ctlFlags });
      const client = new OracleLoad(generator, restored.endpoints, SEED, 1);
      expect(
        await rootOf(client)
          .read()
          .finally(() => client.close()),
        `${args}`,
      ).toEqual(sample);
    }
  },
  600_000,
);

nightlyTest('more-seeds').each(await releasesForLongSuites(1))(
  "on $version, an undo from the cluster's revisions equals one from the history",
  async programs => {
    await using pair = await startPair(programs, programs);
    const { source, syncer } = pair;
    const [member] = source.members;
    await syncer.kill('SIGKILL');
    const peers = ['--source-endpoints=', `--source-peers=${member?.peerUrl}`];
    syncer.start([...peers, '--history-retention=1h']);
    await untilRecorded(syncer);
    const generator = new Generator({ seed: SEED, line: programs.line, memberIds: [] });
    const load = new OracleLoad(keepingRoot(generator), source.endpoints, SEED, 8);
    using _load = { [Symbol.dispose]: () => load.close() };
    const root = rootOf(load);
    await load.run(generator.preparations, 1);
    const folder = dirname(syncer.dataDir);
    const common = [`--endpoints=${source.endpoints}`, `--source-user=root:${PASSWORDS[0]}`];
    const dice = new Dice(SEED);
    let written = 0;
    for (let round = 0; round < UNDOS; round += 1) {
      await load.run(150);
      await clearAlarms(load, []);
      await until(root.revokeShortLeases, 'the end of the short leases');
      await root.put();
      const { revision, compact_revision } = await root.read();
      const first = Math.max(1, Number(compact_revision)) + 1;
      const from = first + dice.roll(revision - first + 1);
      const range = `--revisions=${from}..${from + dice.roll(revision - from + 1)}`;
      await untilRecorded(syncer);
      const undo = async (...args: string[]) => {
        const all = [range, '--overwrite-changed', '--json', `--work-dir=${folder}`, ...common];
        const { code, stdout, stderr } = await run('undo', ...all, ...args);
        expect(stdout, stderr).not.toBe('');
        const { keys, applied, complete } = JSON.parse(stdout);
        expect(code, stderr).toBe(applied && !complete ? 3 : 0);
        return keys as { action: string }[];
      };
      const inputs = [`--data-dir=${syncer.dataDir}`, '--from-cluster'];
      const [applied = '', other = ''] = round % 2 === 0 ? inputs : inputs.toReversed();
      const planned = await undo(other);
      expect(await undo(applied, '--apply'), range).toEqual(planned);
      // The other input finds each written key with the value and the lease that it would write.
      const isWrite = ({ action }: { action: string }) => /restore|revert|delete/.test(action);
      const done = planned.map(each => (isWrite(each) ? { ...each, action: 'undone' } : each));
      expect(await undo(other), range).toEqual(done);
      written += planned.filter(isWrite).length;
    }
    expect(written).toBeGreaterThan(UNDOS);
  },
  600_000,
);
