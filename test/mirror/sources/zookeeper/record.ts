// Records what a leader of each release sends to an observer under load, for tests that run without
// Java.
// Usage: npx tsx test/mirror/sources/zookeeper/record.ts
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { Connection } from '../../../../src/mirror/sources/zookeeper/connection.ts';
import { History } from '../../../../src/mirror/sources/zookeeper/history.ts';
import { Observer } from '../../../../src/mirror/sources/zookeeper/observer.ts';
import { freePort } from '../../../kit/ports.ts';
import { Ensemble } from './kit/ensemble.ts';
import { ZOOKEEPER_RELEASES } from './kit/jars.ts';
import { Churn } from './kit/java-client.ts';

const NONE = async (): Promise<void> => undefined;

for (const version of ZOOKEEPER_RELEASES) {
  await using ensemble = await Ensemble.start({
    version,
    properties: ['znode.container.checkIntervalMs=500'],
  });
  const chunks: Buffer[] = [];
  const port = await freePort();
  const proxy = createServer(socket => {
    const leader = connect(ensemble.servers[0]?.quorumPort ?? 0, '127.0.0.1');
    leader.on('data', (chunk: Buffer) => chunks.push(chunk));
    leader.pipe(socket).pipe(leader);
    for (const end of [leader, socket]) end.on('error', () => undefined);
  }).listen(port, '127.0.0.1');
  await using churn = new Churn(ensemble, { seed: 7, rate: 300 });
  await churn.waitForWrites(250);
  const history = new History();
  const never = new AbortController().signal;
  const connection = await Connection.open({ host: '127.0.0.1', port, tls: undefined }, never);
  const observer = new Observer({
    connection,
    history,
    serverId: 0x4000_0001n,
    onSnapshot: NONE,
    onNodes: NONE,
    onTransaction: () => undefined,
    onSynced: () => undefined,
    onPing: () => undefined,
  });
  await observer.join();
  const following = observer.follow().catch(() => undefined);
  await churn.waitForWrites(400);
  await churn.end();
  await sleep(2_500);
  connection.close();
  await following;
  proxy.close();
  const bytes = gzipSync(Buffer.concat(chunks), { level: 9 });
  writeFileSync(
    fileURLToPath(new URL(`../../../../testdata/zookeeper/${version}.bin.gz`, import.meta.url)),
    bytes,
  );
  const { tree, digestMatches, withoutDigest } = history;
  console.log(version, {
    bytes: bytes.length,
    nodes: tree.size,
    proven: digestMatches,
    unproven: withoutDigest,
  });
}
