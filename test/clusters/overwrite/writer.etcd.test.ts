// @module-tag ci
// @module-tag data-safety

import pino from 'pino';
import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { destinationCluster } from '../../../src/clusters/cluster.ts';
import { requirePermit } from '../../../src/clusters/overwrite/gate.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { ClusterWriter } from '../../../src/etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { readHeader } from '../../../src/etcd/client/header.ts';
import { keysUnder } from '../../../src/etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';

const APP = 'app/' as ByteString;
const key = Buffer.from('app/key');

function connect(destEndpoints: string | undefined): Promise<EtcdClient> {
  const config = loadConfig({ destEndpoints }, {});
  return destinationCluster(contextOf(config, pino({ enabled: false }))).connect();
}

async function writerOf(client: EtcdClient): Promise<ClusterWriter> {
  const { clusterId } = await readHeader(client, APP);
  const empty = { checkpoint: undefined, foreignKeys: undefined };
  return requirePermit({ kind: 'acquire', clusterId, ...empty }, 'INTERNAL').writer(client);
}

describe.each(await releasesForLongSuites(1))('etcd $version', programs => {
  test("only a writer changes clients' keys", async () => {
    await using cluster = await EtcdCluster.start({ programs });
    using standby = await connect(cluster.endpoints[0]);
    const writer = await writerOf(standby);
    await writer.put({ key });

    await expect(standby.deleteRange(keysUnder(APP))).rejects.toThrow('without a permit');
    await expect(standby.put({ key })).rejects.toThrow('without a permit');
    const success = [{ request_put: { key } }];
    await expect(standby.txnOf({ success })).rejects.toThrow('without a permit');
    // @ts-expect-error: the evidence must come from a cluster.
    const unexamined = requirePermit({ kind: 'acquire', foreignKeys: undefined }, 'DEST_PROMOTED');
    // @ts-expect-error: nor is this known to be a kind of permit that has a writer.
    expect(() => unexamined.writer(standby)).toThrow("the examined cluster's ID");

    expect(Number((await writer.deleteRange(keysUnder(APP))).deleted)).toBe(1);
  });

  test.each([false, true])(
    'a writer sends nothing to a cluster that has taken the address (read first: %s)',
    async readsFirst => {
      await using examined = await EtcdCluster.start({ programs });
      await using other = await EtcdCluster.start({ programs });
      await using link = await FaultLink.start(examined.endpoints[0]);
      using client = await connect(link.url);
      const writer = await writerOf(client);
      const txn = pb.TxnRequest.encode({ success: [{ request_put: { key } }] }).finish();
      const writes = [
        () => writer.txn(txn),
        () => writer.put({ key }),
        () => writer.leaseGrant(7n, 600),
        () => writer.compact(1),
        () => writer.auth('RoleAdd', pb.AuthRoleAddRequest.encode({ name: 'role' }).finish()),
      ];
      for (const write of writes) await write();

      link.target = other.endpoints[0] ?? '';
      link.reset();
      const codeOf = (call: () => Promise<unknown>) => () =>
        call().then(
          () => 'done',
          ({ code }) => code,
        );
      if (readsFirst) await expect.poll(codeOf(() => client.range({ key }))).toBe('done');
      for (const write of writes) await expect.poll(codeOf(write)).toBe('DEST_CHECKPOINT_LOST');
      for (const listing of ['get app/key', 'role list'])
        expect(await other.etcdctl(listing.split(' '))).toBe('');
      expect(await other.etcdctl(['lease', 'list'])).toContain('found 0 leases');
    },
  );
});
