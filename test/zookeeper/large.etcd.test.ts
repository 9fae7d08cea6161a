import { expect, test } from 'vitest';
import { EtcdClient } from '../../src/etcd/etcd-client.ts';
import { MemorySampler } from '../drills/memory.ts';
import { RUNS_ALL_LINES } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from './kit/jars.ts';
import { Shell } from './kit/java-client.ts';
import { ManySessions } from './kit/many-sessions.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const SESSIONS = 2_000;
const NODES_OF_EACH = 100;
/** Beside the state, which is a mapped file. */
const MEMORY_BYTES = 300 * 1000 * 1000;
const SAMPLES = 300;

/** As Dubbo names its providers: some 650 bytes. */
function provider(session: number, node: number): string {
  const parameters = `anyhost%3Dtrue%26application%3Ddemo-${session}%26interface%3Dcom.example.Service${node}`;
  return `/dubbo/com.example.Service${node}/providers/dubbo%3A%2F%2F10.0.${session >> 8}.${session & 255}%3A20880%2F${parameters}${'%26key%3Dvalue'.repeat(35)}`;
}

test.runIf(RUNS_ALL_LINES && whyNoZooKeeper(NEWEST_ZOOKEEPER) === undefined)(
  'a registry of 200,000 nodes in 2,000 sessions takes little memory',
  async () => {
    await using pair = await RegistryPair.start({
      heap: '1500m',
      lines: ['maxSessionTimeout=600000'],
      destinationFlags: ['--quota-backend-bytes=8589934592'],
    });
    const { ensemble, syncer, destination } = pair;
    await using shell = new Shell(ensemble);
    await shell.run('open a 30000');
    await shell.run('create a PERSISTENT /dubbo');
    for (let node = 0; node < NODES_OF_EACH; node += 1) {
      await shell.run(`create a PERSISTENT /dubbo/com.example.Service${node}`);
      await shell.run(`create a PERSISTENT /dubbo/com.example.Service${node}/providers`);
    }
    using sessions = await ManySessions.open(ensemble, {
      sessions: SESSIONS,
      nodesOfEach: NODES_OF_EACH,
      pathOf: provider,
    });
    expect(sessions).toBeDefined();
    const started = performance.now();
    const sampler = new MemorySampler(() => syncer.pid);
    syncer.start();
    await syncer.caughtUp(600_000);
    const seconds = (performance.now() - started) / 1_000;
    const counted = await destination.etcdctl([
      'get',
      '/dubbo',
      '--prefix',
      '--count-only',
      '-w',
      'fields',
    ]);
    expect(counted).toContain(`"Count" : ${SESSIONS * NODES_OF_EACH + 2 * NODES_OF_EACH + 1}`);
    sampler.stop();
    const memory = sampler.max.anonymous;
    console.log(`equal after ${seconds.toFixed(1)} s, ${Math.round(memory / 2 ** 20)} MiB`);
    const latencies = await sample(pair, shell);
    const at = (share: number): string => (latencies[Math.floor(share * SAMPLES)] ?? 0).toFixed(1);
    console.log(`from ZooKeeper's answer to the key: p50 ${at(0.5)} ms, p99 ${at(0.99)} ms`);
    expect(memory).toBeLessThan(MEMORY_BYTES);
  },
  900_000,
);

/** Milliseconds from ZooKeeper's answer to the event of the destination, ascending. */
async function sample({ destination }: RegistryPair, shell: Shell): Promise<number[]> {
  const access = { tls: undefined, user: undefined, password: undefined };
  const client = new EtcdClient({ endpoints: destination.endpoints, ...access });
  const seen = new Map<string, number>();
  const stream = await client.watch({
    key: Buffer.from('/probe'),
    range_end: Buffer.from('/probf'),
  });
  let isOpen = false;
  stream.on('data', ({ created, events }) => {
    isOpen ||= created === true;
    for (const { kv } of events ?? [])
      seen.set(Buffer.from(kv?.key ?? '').toString(), performance.now());
  });
  stream.on('error', () => undefined);
  await until(() => isOpen, 'a watch');
  // The first session may have ended while the nodes were made.
  await shell.run('open b 30000');
  const latencies: number[] = [];
  for (let i = 0; i < SAMPLES; i += 1) {
    await shell.run(`create b EPHEMERAL /probe${i} 1`);
    const answered = performance.now();
    await until(() => seen.has(`/probe${i}`), 'the key');
    latencies.push(Math.max(0, (seen.get(`/probe${i}`) ?? 0) - answered));
  }
  stream.cancel();
  client.close();
  return latencies.sort((a, b) => a - b);
}
