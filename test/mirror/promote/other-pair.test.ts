import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { promoteCommand } from '../../../src/cli/promote/promote.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { buildStatus } from '../../../src/server/status/build-status.ts';
import { DEAD, fakeMember } from '../../check/fake-member.ts';

/**
 * Fakes an instance that replicates into cluster b, and records the POST requests that it receives.
 */
async function runningSyncer(): Promise<{ readonly url: string; readonly posts: string[] }> {
  const posts: string[] = [];
  const status = buildStatus('replicating', 7, [], undefined, { mode: 'mirror', source: 'raft' });
  const server = createServer((request, response) => {
    if (request.method === 'POST') posts.push(request.url ?? '');
    const promotion = posts.length === 0 ? undefined : { step: 'done', ready: true, warnings: [] };
    const source = { ...status.source, cluster_id: 'a' };
    const destination = { ...status.destination, cluster_id: 'b', endpoint: 'b:2379' };
    const answer = request.method === 'POST' ? {} : { ...status, source, destination, promotion };
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify(answer));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, posts };
}

function memberOf(clusterId: bigint): Promise<string> {
  const header = { cluster_id: toLong(clusterId) };
  return fakeMember({
    'Cluster/MemberList': () => pb.MemberListResponse.encode({ header }).finish(),
  });
}

async function promote(url: string, destination: string): Promise<unknown> {
  const written = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => written.mockRestore());
  const program = new Command();
  promoteCommand(program);
  const flags = [`--http-url=${url}`, `--dest-endpoints=${destination}`, '--log-level=error'];
  await program.parseAsync(['promote', '--json', ...flags], { from: 'user' });
  return JSON.parse(String(written.mock.lastCall?.[0]));
}

test('does not promote through an instance that replicates into a different cluster', async () => {
  const { url, posts } = await runningSyncer();
  const refusal = { code: 'CONFIG_INVALID', message: expect.stringContaining('b:2379') };
  await expect(promote(url, await memberOf(0xdn))).rejects.toMatchObject(refusal);
  expect(posts).toEqual([]);
});

test('proceeds if the named destination is the same cluster, is unreachable or is not given', async () => {
  for (const destination of [`${DEAD},${await memberOf(0xbn)}`, DEAD, '']) {
    const { url, posts } = await runningSyncer();
    expect(await promote(url, destination)).toMatchObject({ url, step: 'done' });
    expect(posts).toEqual(['/v1/promote']);
  }
});
