// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bulkKey, fill } from '../kit/bulk.ts';
import { readContents, settledDifferences } from '../kit/compare.ts';
import { until } from '../kit/until.ts';
import { BUMP, backUp, restoredWith } from './recoveries.ts';
import {
  isRehearsing,
  programs,
  REHEARSE,
  revisionOf,
  run,
  startPair,
  UNDO,
  untilReceived,
} from './rehearsal-kit.ts';

test("an undo saves and discards the rehearsal's keys, leases and users, and rewrites nothing else", async () => {
  await using mirror = await startPair();
  const { source, standby, syncer, command } = mirror;
  const lease = (await source.etcdctl(['lease', 'grant', '300'])).split(' ')[1] ?? '';
  await run(source, `put leased v --lease=${lease}`, 'user add app:old', 'user add gone:pw');
  await run(standby, 'user add foreign:pw');
  await fill({ endpoints: source.endpoints, from: 0, to: 2_000 }, String);
  syncer.start();
  await syncer.caughtUp();
  const members = await source.etcdctl(['member', 'list']);
  const ttl = () =>
    standby.etcdctl(['lease', 'timetolive', lease]).then(text => /TTL\(\d+/.exec(text)?.[0]);
  const raisedTtl = await ttl();

  expect(await command(['promote', '--rehearsal'], 2)).toContain('add --yes');
  const started = await command([...REHEARSE, '--fence-command=/bin/false']);
  expect(started).toMatch(/clients would have waited \d.*--fence-command was not run/s);
  expect(started).not.toContain('not reconnected');
  expect(started).toContain('0 watch streams');
  await syncer.until(isRehearsing);
  expect(await ttl()).toBe(raisedTtl);
  expect((await syncer.status()).verdict).toMatchObject({
    state: 'warning',
    text: expect.stringContaining('rehearsal'),
  });
  for (const args of [REHEARSE, ['promote']])
    expect(await command(args, 3)).toMatch(/PROMOTE_UNDER_WAY.*rehearse --end/);
  expect(await command(['failback', '--yes'], 3)).toContain('etcd-syncer rehearse --end');

  await run(
    standby,
    `put ${bulkKey(1)} test`,
    `del ${bulkKey(2)}`,
    'put own test',
    `lease revoke ${lease}`,
  );
  await run(
    standby,
    'lease grant 500',
    'user add tester:pw',
    'role add testers',
    'user delete gone',
  );
  await standby.etcdctl(['user', 'passwd', 'app', '--interactive=false'], 'new\n');
  await run(source, 'put backlog 1', `del ${bulkKey(3)}`);
  await untilReceived(syncer, source);
  expect(await standby.etcdctl(['get', 'backlog'])).toBe('');
  const before = await revisionOf(standby);

  const { saved, plan } = await mirror.json(UNDO);
  expect(plan.warnings.join()).toMatch(/"tester".*"testers"/);
  const changes = readFileSync(join(saved.folder, 'changes.jsonl'), 'utf8').trim().split('\n');
  expect(changes.map(line => JSON.parse(line).key)).toEqual([
    bulkKey(1),
    bulkKey(2),
    'own',
    'leased',
  ]);
  expect(await settledDifferences(source, standby)).toEqual([]);
  expect(await standby.etcdctl(['lease', 'list'])).toContain('found 1 leases');
  const { kvs } = JSON.parse(await standby.etcdctl(['get', 'bulk', '--prefix', '-w', 'json']));
  expect(kvs.filter((kv: { mod_revision: number }) => kv.mod_revision > before)).toHaveLength(2);
  expect(await ttl()).toBe(raisedTtl);
  expect(await standby.etcdctl(['user', 'list'])).toBe('app\nforeign\ngone\n');
  expect(await source.etcdctl(['member', 'list'])).toBe(members);
  await syncer.until(
    ({ verdict, rehearsal }) => verdict?.state === 'good' && !!rehearsal?.ended_at,
  );
  expect(await syncer.get('/metrics')).toMatch(/^etcd_syncer_rehearsal_failover_seconds \d/m);
  expect(await mirror.json(UNDO)).toMatchObject({ outcome: 'not-promoted' });
  await run(standby, 'user add root:pw', 'auth enable', 'user get app --user=app:old');
});

test("an undo does not hide another client's writes from before the rehearsal", async () => {
  await using mirror = await startPair();
  const { source, standby, syncer, command } = mirror;
  const rehearseAndUndo = async (): Promise<void> => {
    // Without a compaction, the undo can take the changed keys from the standby's history.
    await command([...REHEARSE, '--bump-limit=0']);
    await syncer.until(isRehearsing);
    await command(UNDO);
    await syncer.caughtUp();
    await command(['promote', '--confirm-cleanup', '--yes']);
  };
  await run(source, 'put a source', 'put b source');
  syncer.start();
  await syncer.caughtUp();

  await run(standby, 'put a foreign', 'del b');
  await syncer.until(({ audit }) => audit?.changed_keys === 2);
  await rehearseAndUndo();
  expect(await settledDifferences(source, standby)).toEqual([]);

  await run(standby, 'put stranger foreign');
  const writtenMs = performance.now();
  await until(async () => {
    const seconds = (performance.now() - writtenMs) / 1_000;
    return ((await syncer.status()).audit?.seconds ?? seconds) < seconds;
  }, 'the audit to pass the write');
  expect(await command(['check'], 1)).toContain('stranger');
  await rehearseAndUndo();
  expect(await command(['check'], 1)).toContain('stranger');
});

test("a failover during a rehearsal has the source's writes, with the service stopped", async () => {
  await using mirror = await startPair();
  const { source, standby, syncer, command } = mirror;
  await run(source, 'put a source', 'put b source');
  syncer.start();
  await syncer.caughtUp();
  await command(REHEARSE);
  await syncer.until(isRehearsing);
  await run(standby, 'put a test', 'put own test', 'user add tester:pw');
  await run(source, 'put late source', 'del b');
  const expected = await readContents(source.endpoints);
  await untilReceived(syncer, source);
  await source.members[0]?.stop('SIGKILL');

  expect(await command(UNDO, 3)).toContain('the primary cannot take over again');
  await syncer.kill('SIGTERM');

  expect(await command(['promote', '--accept-loss', '--standby-only'], 3)).toMatch(
    /PROMOTE_INCONSISTENT.*rehearsal.*--accept-incomplete/,
  );
  expect(await command(['promote', '--accept-loss', '--dry-run'])).toContain('saves and discards');
  expect(await standby.etcdctl(['get', 'own'])).toContain('test');
  await command(['promote', '--accept-loss']);
  expect(await readContents(standby.endpoints)).toEqual(expected);
  expect(await standby.etcdctl(['user', 'list'])).toBe('');
});

test.each([[['--source=raft']], [['--source=watch']]])(
  'a real promotion is taken back with %j, once its cluster is confirmed',
  async flags => {
    await using mirror = await startPair(flags);
    const { source, standby, syncer, command } = mirror;
    await run(source, 'put a source');
    syncer.start();
    await syncer.caughtUp();
    await command(['promote']);
    await syncer.until(({ old_source }) => old_source?.saved !== undefined);
    await run(standby, 'put a mistake', 'user add tester:pw');
    await run(source, 'put late source');
    await until(
      async () => !!(await syncer.status()).old_source?.last_client_write_at,
      'the write',
    );
    const refusal = await command(UNDO, 2);
    expect(refusal).toMatch(/write at the old primary: +20/);
    const confirmation = /--cluster-id=\w+/.exec(refusal)?.[0] ?? '';
    const { outcome, pending, saved } = await mirror.json([...UNDO, confirmation]);
    expect({ outcome, pending, changes: saved.changes }).toEqual({ outcome: 'undone', changes: 1 });
    expect(await settledDifferences(source, standby)).toEqual([]);
    expect(await standby.etcdctl(['user', 'list'])).toBe('');
    await syncer.until(({ verdict, old_source }) => verdict?.state === 'good' && !old_source);
  },
);

test.each([[[]], [['--prefix=k/']]])(
  'after an undo with %j, leases are as on a standby that was never promoted',
  async flags => {
    await using mirror = await startPair(flags);
    const { source, standby, syncer, command } = mirror;
    const grant = async (ttl: number): Promise<string> =>
      (await source.etcdctl(['lease', 'grant', String(ttl)])).split(' ')[1] ?? '';
    const [restored, ended, long, empty] = [
      await grant(200),
      await grant(200),
      await grant(90_000),
      await grant(200),
    ];
    for (const id of [restored, ended, long]) await run(source, `put k/${id} v --lease=${id}`);
    const describeLease = async (id: string): Promise<string> =>
      (await standby.etcdctl(['lease', 'timetolive', '--keys', id])).replace(/remaining\S+/, '');
    const describeLeases = () => Promise.all([restored, ended, long, empty].map(describeLease));
    syncer.start();
    await syncer.caughtUp();
    const before = await describeLeases();

    await command(REHEARSE);
    await syncer.until(isRehearsing);
    expect(await describeLeases()).toEqual(before);
    await run(standby, `lease revoke ${ended}`, `put k/own v --lease=${long}`);
    await command(UNDO);
    expect(await describeLeases()).toEqual(before);
  },
);

test.each([[BUMP]])(
  'an undo refuses a watched source that was restored with %j, and has passed the standby since',
  async flags => {
    await using mirror = await startPair(['--source=watch']);
    const { source, syncer, command } = mirror;
    await run(source, 'put a 1');
    syncer.start();
    await syncer.caughtUp();
    const backup = await backUp(source);
    await run(source, 'put b 1');
    await command(['promote']);
    expect(await command([...UNDO, '--dry-run'])).toMatch(/^ready$/m);
    await restoredWith(programs, undefined, flags)(source, backup);
    await source.ready();
    for (let i = 0; i < 20; i += 1) await run(source, `put c ${i}`);
    expect(await command([...UNDO, '--dry-run'], 3)).toMatch(
      /cannot take over again: .*(restored from a backup|has changed since)/,
    );
  },
);
