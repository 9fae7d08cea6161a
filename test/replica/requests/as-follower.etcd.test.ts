// @module-tag ci

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { forEachKey } from '../../kit/bulk.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';

/* A client of the standby gets what a follower of the source would give it. */

const programs = await binariesFor('3.5');

async function startPair() {
  const pair = await ReplicaPair.start({ programs, syncerArgs: ['--forward-writes'] });
  pair.syncer.start();
  await until(async () => (await pair.ctl(['get', 'a'])) === '', 'the standby to answer');
  return pair;
}

/** A request to etcd's JSON gateway. */
async function post(url: string | undefined, path: string, body: object, token = '') {
  const headers = token === '' ? {} : { authorization: token };
  const request = { method: 'POST', body: JSON.stringify(body), headers };
  const response = await fetch(`${url}/v3/${path}`, {
    ...request,
    signal: AbortSignal.timeout(20_000),
  });
  return (await response.json()) as Record<string, unknown>;
}

async function promote(pair: ReplicaPair): Promise<string> {
  await using command = new Program(['promote', ...pair.operatorArgs]);
  await command.exited();
  return command.stdout + command.stderr;
}

test('a token of the source is refused at once, so that its client logs in again', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, syncer } = pair;
  await forEachKey({ endpoints: source.endpoints, from: 0, to: 300 }, client =>
    client.put('a').value('1').exec(),
  );
  for (const command of ['user add root:secret', 'user grant-role root root', 'auth enable']) {
    await source.etcdctl(command.split(' '));
  }
  source.ctlFlags = ['--user=root:secret'];
  syncer.start(['--source-user=root:secret']);
  await until(async () => (await pair.ctl(['get', 'a'])) !== '', 'the standby to answer');
  const login = { name: 'root', password: 'secret' };
  const { token } = await post(source.endpoints[0], 'auth/authenticate', login);
  const response = await post(
    pair.members[0]?.clientUrl,
    'kv/range',
    { key: 'YQ==' },
    String(token),
  );
  expect(response.message).toContain('invalid auth token');
});

test("the source's NOSPACE alarm can be disarmed at the standby, and does not survive a switchover", async () => {
  await using pair = await startPair();
  const [source] = pair.source.endpoints;
  const { header } = await post(source, 'kv/range', { key: 'YQ==' });
  const memberID = (header as { member_id: string }).member_id;
  const raise = async (): Promise<void> => {
    await post(source, 'maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID });
    await until(async () => (await pair.ctl(['alarm', 'list'])).includes('NOSPACE'), 'the alarm');
  };
  await raise();
  await pair.ctl(['alarm', 'disarm']);
  expect(await pair.source.etcdctl(['alarm', 'list'])).not.toContain('NOSPACE');
  await raise();
  await using command = new Program(['promote', '--json', ...pair.operatorArgs]);
  expect(reportOf(command, await command.exited())).toMatchObject({ complete: true });
  expect(await pair.ctl(['put', 'a', '1'])).toBe('OK\n');
});

test('a switchover detects clients of the source that write rarely or only renew a lease', async () => {
  await using pair = await startPair();
  const { source, syncer } = pair;
  await syncer.caughtUp();
  const client = new Etcd3({ hosts: source.endpoints });
  try {
    const lease = client.lease(2);
    await lease.put('/registry/masterleases/a').value('1');
    await new Promise(resolve => lease.once('keepaliveSucceeded', resolve));
    await pair.ctl(['put', 'forwarded', '1']);
    const refusal = await promote(pair);
    expect(refusal).toMatch(/PROMOTE_SOURCE_WRITTEN.*masterleases\/a.*renewing leases/);
    expect((await syncer.status()).replica?.last_direct_write_at).toBeDefined();
    expect(await syncer.get('/metrics')).toMatch(/^etcd_syncer_source_direct_write_\w+ [1-9]/m);
    lease.release();
  } finally {
    client.close();
  }
});
