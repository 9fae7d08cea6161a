// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { destinationCluster, sourceCluster } from '../../src/clusters/cluster.ts';
import { completeEtcdctl } from '../../src/clusters/etcdctl-commands.ts';
import { loadConfig } from '../../src/config/load.ts';
import { reverseConfig } from '../../src/config/reverse.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { DEAD } from '../check/fake-member.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { firstRelease } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { headerOf } from '../replica/kit/ordinary-pair.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const programs = await binariesFor('3.6');
const [own, foreign] = await EtcdCluster.startBoth({ programs }, { programs });
afterAll(async () => {
  for (const cluster of [own, foreign]) await cluster[Symbol.asyncDispose]();
});
await own.etcdctl(['put', 'name', 'own']);
await foreign.etcdctl(['put', 'name', 'foreign']);
const [OWN, FOREIGN] = [own.endpoints.join(), foreign.endpoints.join()];
const ownId = (await headerOf(own)).id;

/** The context of a process that starts on a data directory in which the destination is known. */
function contextWith(destEndpoints: string[], { isKnown = true, flags = {} } = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-cluster-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const stored = { format: 1, dest: { cluster_id: ownId, endpoints: destEndpoints } };
  if (isKnown) writeFileSync(join(dataDir, 'cluster-ids.json'), JSON.stringify(stored));
  return { config: loadConfig({ dataDir, destEndpoints, ...flags }, {}), environment: {}, logger };
}

async function nameAt(client: EtcdClient): Promise<string> {
  const { kvs } = await client.range({ key: Buffer.from('name') });
  return Buffer.from(kvs?.[0]?.value ?? []).toString();
}

function put(client: EtcdClient, name: string) {
  const key = Buffer.from(`${loadConfig({}, {}).checkpointPrefix}${name}`);
  return client.txnOf({ success: [{ request_put: { key, value: Buffer.from('1') } }] });
}

describe.each([false, true])('with usesHttp2 %s', usesHttp2 => {
  test('a foreign endpoint receives neither a write nor the password', async () => {
    await using link = await FaultLink.start(FOREIGN, { records: true });
    const context = contextWith([link.url, OWN], { flags: { destUser: 'root:the-password' } });
    using client = await destinationCluster(context).connect({ usesHttp2 });
    await put(client, 'the-key');
    expect(link.recorded.length).toBeGreaterThan(0);
    expect(['the-key', 'the-password'].filter(text => link.hasSent(text))).toEqual([]);
  });

  test('an address that passes to another cluster is left', async () => {
    await using link = await FaultLink.start(OWN);
    using client = await destinationCluster(contextWith([link.url, OWN])).connect({ usesHttp2 });
    // Between the selection and the connection, so that only the response can reveal it.
    await client.selectEndpoint();
    link.target = FOREIGN;
    expect(await nameAt(client)).toBe('own');
  });

  test('a read whose response is lost is repeated elsewhere, but a write is not', async () => {
    await using one = await FaultLink.start(OWN, { records: true });
    await using other = await FaultLink.start(OWN, { records: true });
    const context = contextWith([one.url, other.url]);
    using client = await destinationCluster(context).connect({ usesHttp2 });
    const loseResponse = async (key: string, send: () => Promise<unknown>) => {
      // Transactions may have a connection of their own, which must exist before it is muted.
      await put(client, 'connect');
      await nameAt(client);
      const link = client.endpoint === one.url ? one : other;
      link.mute();
      const outcome = Promise.allSettled([send()]);
      await expect.poll(() => link.hasSent(key)).toBe(true);
      link.reset();
      return [(await outcome)[0].status, [one, other].filter(each => each.hasSent(key)).length];
    };
    const read = () => client.range({ key: Buffer.from('a-read') });
    expect(await loseResponse('a-read', read)).toEqual(['fulfilled', 2]);
    expect(await loseResponse('a-write', () => put(client, 'a-write'))).toEqual(['rejected', 1]);
  });
});

test('a cluster that is down is not replaced by a stranger at one of its addresses', async () => {
  const cluster = destinationCluster(contextWith([FOREIGN, DEAD]));
  using client = await cluster.connect();
  await expect(nameAt(client)).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
  await expect(cluster.requireOneCluster({ isNew: true })).rejects.toThrow(DEAD);
});

test('a mixed list is refused under the name of its option, also when the roles are reversed', async () => {
  const context = contextWith([FOREIGN, OWN], { isKnown: false });
  const reversed = { ...context, config: reverseConfig(context.config) };
  for (const cluster of [destinationCluster(context), sourceCluster(reversed)]) {
    using client = await cluster.connect();
    await expect(nameAt(client)).rejects.toThrow('remove the wrong one from --dest-endpoints');
  }
});

test("a dead address in both lists does not give one cluster the other's identity", async () => {
  const flags = { sourceEndpoints: [DEAD, FOREIGN] };
  const context = contextWith([DEAD, OWN], { isKnown: false, flags });
  await destinationCluster(context).confirm(BigInt(`0x${ownId}`));
  using client = await sourceCluster(context).connect();
  expect(await nameAt(client)).toBe('foreign');
});

test('a suggested etcdctl command leaves a foreign endpoint out', async () => {
  const context = contextWith([FOREIGN, OWN]);
  await destinationCluster(context).survey();
  const suggest = (at: string) => `\`etcdctl alarm disarm --endpoints=${at}\``;
  expect(completeEtcdctl(suggest('DESTINATION'), context.config, false)).toBe(suggest(OWN));
});

function revisionAt(endpoint: string, hexId: string, requiresLeader = true) {
  const search = { requiresLeader, signal: new AbortController().signal };
  return destinationCluster(contextWith([endpoint])).revisionAt(
    endpoint,
    BigInt(`0x${hexId}`),
    search,
  );
}

test("another cluster's revision is ignored", async () => {
  expect((await revisionAt(OWN, ownId))?.revision).toBeGreaterThan(1);
  expect(await revisionAt(FOREIGN, ownId)).toBeUndefined();
});

test.each(firstRelease(['3.6', '3.4', '3.5', '3.7']))(
  'etcd %s reports its revision without a login or a leader',
  async version => {
    await using cluster = await EtcdCluster.start({
      programs: await binariesFor(version),
      size: 2,
    });
    const [{ id }, [endpoint = '']] = [await headerOf(cluster), cluster.endpoints];
    for (const command of ['put a 1', 'user add root:secret', 'auth enable'])
      await cluster.etcdctl(command.split(' '), undefined, [endpoint]);
    expect(await revisionAt(endpoint, id)).toMatchObject({ revision: 2 });
    await cluster.members[1]?.stop('SIGKILL');
    await until(
      async () => (await revisionAt(endpoint, id)) === undefined,
      'the loss of the leader',
    );
    expect(await revisionAt(endpoint, id, false)).toMatchObject({ revision: 2 });
  },
);
