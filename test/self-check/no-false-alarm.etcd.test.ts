// @module-tag nightly
// @module-tag drill

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import type { Fields } from '../oracle/client.ts';
import { Dice } from '../oracle/dice.ts';
import { moveLeader, untilRestarted } from '../oracle/disturbances.ts';
import { clearAlarms } from '../oracle/end-to-end.ts';
import { Generator } from '../oracle/generate.ts';
import { OracleLoad } from '../oracle/load.ts';
import type { Operation } from '../oracle/operations.ts';
import { PASSWORD } from './primary.ts';

const SEED = 9_301;
const MINUTES = 10;
const SYNCER = 'syncer';

/**
 * Up to 3.6, a transaction's failing read makes the members themselves differ, which is no false alarm.
 * Root and its role stay, so that the test and etcd-syncer can log in.
 */
function withoutDivergence(generator: Generator): Operation {
  const operation = generator.next();
  const { kind, request } = operation;
  const names = [request.name, request.user, request.role];
  if (/delete|revoke-role|change-password/.test(kind) && names.includes('root'))
    return withoutDivergence(generator);
  if (kind !== 'txn') return operation;
  const writes = (ops: unknown) => (ops as Fields[] | undefined)?.filter(op => !op.request_range);
  const { success, failure } = request;
  return {
    ...operation,
    request: { ...request, success: writes(success), failure: writes(failure) },
  };
}

test("the oracle's load causes no repair, through elections, a lost data directory and an upgrade", {
  timeout: 2 * MINUTES * 60_000,
}, async ({ annotate }) => {
  const [older, newer] = [await binariesFor('3.6.14'), await binariesFor('3.7.1')];
  const env = { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD, ETCD_SYNCER_DEST_PASSWORD: PASSWORD };
  await using pair = await Pair.start({
    source: older,
    destination: newer,
    sourceSize: 3,
    sourceFlags: ['--bcrypt-cost=4'],
    destinationFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--join', `--source-user=${SYNCER}`, `--dest-user=${SYNCER}`],
    syncerOptions: { env },
  });
  const { source, destination, syncer } = pair;
  for (const cluster of [source, destination]) {
    await cluster.etcdctl(['user', 'add', `${SYNCER}:${PASSWORD}`]);
    await cluster.etcdctl(['user', 'grant-role', SYNCER, 'root']);
  }
  const listed = await source.etcdctl(['member', 'list', '-w', 'fields']);
  const ids = source.members.map(({ name }) =>
    BigInt(new RegExp(`"ID" : (\\d+)\\n"Name" : "${name}"`).exec(listed)?.[1] ?? 0),
  );
  const memberIds = ids.map(String);
  const generator = new Generator({ seed: SEED, line: older.line, memberIds });
  const load = new OracleLoad(
    { next: () => withoutDivergence(generator) },
    source.endpoints,
    SEED,
    4,
  );
  syncer.start();
  await syncer.caughtUp();
  await load.run(generator.preparations, 1);

  const dice = new Dice(SEED);
  const upgrade = (at: number) => async (): Promise<void> => {
    const member = source.members[at]!;
    await member.stop();
    member.setProgram(newer.etcd);
    member.start();
    await untilRestarted(load, at);
  };
  const elect = async (): Promise<void> => void (await moveLeader(load, ids, dice));
  const loseDirectory = async (): Promise<void> => {
    await syncer.kill();
    rmSync(syncer.dataDir, { recursive: true });
    syncer.start();
  };
  const events = [
    elect,
    elect,
    loseDirectory,
    elect,
    upgrade(0),
    upgrade(1),
    upgrade(2),
    elect,
    elect,
  ];

  let isLoading = true;
  const loading = (async () => {
    while (isLoading) {
      await load.run(100);
      [load.sent.length, load.recent.length] = [0, 0];
      await sleep(200);
    }
  })();
  const comparisons = new Set<number>();
  const observe = async (seconds: number): Promise<void> => {
    for (const endMs = Date.now() + 1_000 * seconds; Date.now() < endMs; await sleep(1_000)) {
      const age = (await syncer.status().catch(() => undefined))?.self_check?.seconds;
      if (age !== undefined) comparisons.add(Math.round((Date.now() / 1_000 - age) / 2));
      expect(syncer.output.match(/^.*STANDBY_(DIFFERS|SOURCE_DIVIDED).*$/m)).toBeNull();
    }
  };
  try {
    for (const event of events) {
      await observe((60 * MINUTES) / (events.length + 1));
      await event();
    }
    await observe((60 * MINUTES) / (events.length + 1));
  } finally {
    isLoading = false;
    await loading;
    await clearAlarms(load, memberIds).finally(() => load.close());
  }
  await until(
    async () => ((await syncer.status()).self_check?.seconds ?? 9) < 1,
    'a last comparison',
  );
  await annotate(`${load.answers.total()} requests, about ${comparisons.size} comparisons of keys`);
  expect(comparisons.size).toBeGreaterThan(2 * MINUTES);
  expect((await syncer.status()).source.peers.map(({ version }) => version)).toEqual(
    ids.map(() => newer.version),
  );
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');
});
