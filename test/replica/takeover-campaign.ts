import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Etcd3 } from 'etcd3';
import { quantile } from '../../bench/measure.ts';
import { binariesFor } from '../kit/binaries.ts';
import { until } from '../kit/until.ts';
import { HaInstances } from './ha-instances.ts';

/*
 * Kills the active instance again and again while clients use the standby: see "Campaigns" in
 * docs/internals/replica-mode.md. Prints one line for each kill and a summary, and exits with code
 * 1 if an outage exceeded the limit, the lease expired, a write was lost or a snapshot was sent.
 */

const LEASE_SECONDS = 15;
const REQUEST_MS = 500;

const { values } = parseArgs({
  options: {
    line: { type: 'string', default: '3.6' },
    members: { type: 'string', default: '3' },
    kills: { type: 'string', default: '30' },
    'limit-ms': { type: 'string', default: '5000' },
  },
});

function print(record: object): void {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

function deadline(): { deadline: number } {
  return { deadline: Date.now() + REQUEST_MS };
}

/** Returns how long it took until a request that was sent after `sinceMs` succeeded. */
async function outageOf(request: () => Promise<unknown>, sinceMs: number): Promise<number> {
  await until(() => request().then(() => true), 'the standby to serve requests');
  return Math.round(performance.now() - sinceMs);
}

/** Writes through the standby until the signal is aborted. Returns the acknowledged keys. */
async function writeSteadily(client: Etcd3, signal: AbortSignal): Promise<string[]> {
  const acknowledged: string[] = [];
  for (let i = 0; !signal.aborted; i += 1) {
    const key = `load/${i}`;
    // A write that fails during a takeover may or may not have been applied.
    await client.kv.put({ key: Buffer.from(key) }, deadline()).then(
      () => acknowledged.push(key),
      () => undefined,
    );
    await sleep(10);
  }
  return acknowledged;
}

async function campaign(): Promise<boolean> {
  const size = Number(values.members);
  const programs = await binariesFor(values.line);
  await using ha = await HaInstances.create({ programs, size, sourceSize: size });
  const { pair } = ha;
  await ha.settle();
  await pair.untilEqual();
  const seeded = ha.snapshotsSent;
  const hosts = pair.members[0]?.clientUrl ?? '';
  // The default circuit breaker would keep failing requests after the outage.
  const direct = { execute: (call: () => unknown) => call() } as never;
  const client = new Etcd3({ hosts, faultHandling: { host: () => direct, global: direct } });
  const { ID } = await client.leaseClient.leaseGrant({ TTL: LEASE_SECONDS });
  await client.kv.put({ key: Buffer.from('leased'), lease: ID });
  const keepalives = await client.leaseClient.leaseKeepAlive();
  const keepalivesEnded = new Promise<void>(resolve =>
    keepalives.on('data', () => undefined).on('end', resolve),
  );
  const renewal = setInterval(() => keepalives.write({ ID }), (LEASE_SECONDS * 1_000) / 3);
  const stop = new AbortController();
  const writing = writeSteadily(client, stop.signal);
  const outages: number[] = [];
  try {
    for (let kill = 1; kill <= Number(values.kills); kill += 1) {
      const { active } = await ha.settle();
      const killedMs = performance.now();
      await active.kill();
      const key = Buffer.from('probe');
      const [read_ms, write_ms] = await Promise.all([
        outageOf(() => client.kv.range({ key }, deadline()), killedMs),
        outageOf(() => client.kv.put({ key }, deadline()), killedMs),
      ]);
      outages.push(Math.max(read_ms, write_ms));
      print({ kill, read_ms, write_ms });
    }
    await ha.settle();
    stop.abort();
    const acknowledged = await writing;
    const stored = new Set(await client.getAll().keys());
    await pair.untilEqual();
    const summary = {
      median_ms: quantile(outages, 0.5),
      max_ms: Math.max(...outages),
      writes: acknowledged.length,
      lost_writes: acknowledged.filter(key => !stored.has(key)).length,
      is_lease_alive: stored.has('leased'),
      snapshots: ha.snapshotsSent - seeded,
      hashes: 'equal',
    };
    print(summary);
    const isInTime = summary.max_ms <= Number(values['limit-ms']);
    return isInTime && summary.is_lease_alive && summary.lost_writes + summary.snapshots === 0;
  } finally {
    stop.abort();
    clearInterval(renewal);
    // Closing the client under an open stream would throw from an event handler.
    keepalives.end();
    await Promise.race([keepalivesEnded, sleep(LEASE_SECONDS * 1_000, undefined, { ref: false })]);
    client.close();
  }
}

if (!(await campaign())) process.exitCode = 1;
