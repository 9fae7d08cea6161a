// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toId } from '../../../src/etcd/client/int64.ts';
import { findLearner } from '../../../src/learner/membership/learner-member.ts';
import { addLearner, removeMember } from '../../../src/learner/membership/source-members.ts';
import { PeerHttp } from '../../../src/transport/peer-http.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FakePeer } from '../../kit/fake-peer.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

const logger = createLogger({ level: 'silent', format: 'json' });
const PEER_URL = 'http://127.0.0.1:1';

test('reports a retryable error when etcd rejects the learner temporarily', async () => {
  await using cluster = await EtcdCluster.start({ programs: release });
  const access = { tls: undefined, user: undefined, password: undefined, side: 'source' } as const;
  const source = new EtcdClient({ endpoints: cluster.endpoints, ...access });
  const http = new PeerHttp(await TlsSource.open({}, logger));
  onTestFinished(() => {
    source.close();
    http.close();
  });
  const refused = { code: 'SOURCE_UNREACHABLE' };
  // etcd derives the member ID from the URL and the current second, so a removed member cannot be
  // re-added within that second.
  for (let isRefused = false; !isRefused;) {
    await removeMember(source, await addLearner(source, [PEER_URL]));
    const again = await addLearner(source, [PEER_URL]).catch((error: unknown) => error);
    isRefused = again instanceof SyncerError;
    if (isRefused) expect(again).toMatchObject(refused);
    else await removeMember(source, again as bigint);
    await sleep(1_000);
  }
  // Simulate a successful add whose response is lost.
  const { header } = await source.memberAddLearner([PEER_URL]);
  // Within the same second, etcd rejects the retry for a different reason.
  for (const waitMs of [0, 1_000]) {
    await sleep(waitMs);
    await expect(addLearner(source, [PEER_URL])).rejects.toMatchObject(refused);
  }
  // The members do not list the learner yet.
  await using stalePeer = await FakePeer.start({ id: 1n, clusterId: toId(header?.cluster_id) });
  const { signal } = new AbortController();
  const common = { http, source, advertiseUrls: [PEER_URL], name: 'etcd-syncer' };
  const options = { ...common, join: true, signal, logger };
  await expect(findLearner({ ...options, sourcePeers: [stalePeer.url] })).rejects.toMatchObject(
    refused,
  );
});
