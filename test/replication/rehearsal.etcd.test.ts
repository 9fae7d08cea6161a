// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bulkKey, fill } from '../kit/bulk.ts';
import { settledDifferences } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import {
  isRehearsing,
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

  expect(await command(['rehearse'], 2)).toContain('add --yes');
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
  expect(await command(REHEARSE)).toContain('Nothing was changed.');
  expect(await command(['promote'], 3)).toMatch(/PROMOTE_UNDER_WAY.*rehearse --end/);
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

nightlyTest('variant')('a real promotion is taken back once its cluster is confirmed', async () => {
  await using mirror = await startPair();
  const { source, standby, syncer, command } = mirror;
  await run(source, 'put a source');
  syncer.start();
  await syncer.caughtUp();
  await command(['promote']);
  await syncer.until(({ old_source }) => old_source?.saved !== undefined);
  await run(standby, 'put a mistake', 'user add tester:pw');
  await run(source, 'put late source');
  await until(async () => !!(await syncer.status()).old_source?.last_client_write_at, 'the write');
  const refusal = await command(UNDO, 2);
  expect(refusal).toMatch(/write at the old primary: +20/);
  const confirmation = /--cluster-id=\w+/.exec(refusal)?.[0] ?? '';
  const { outcome, pending, saved } = await mirror.json([...UNDO, confirmation]);
  expect({ outcome, pending, changes: saved.changes }).toEqual({ outcome: 'undone', changes: 1 });
  expect(await settledDifferences(source, standby)).toEqual([]);
  expect(await standby.etcdctl(['user', 'list'])).toBe('');
  await syncer.until(({ verdict, old_source }) => verdict?.state === 'good' && !old_source);
});
