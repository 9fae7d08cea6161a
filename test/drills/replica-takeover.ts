import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { until } from '../kit/until.ts';
import { HaInstances } from '../replica/kit/ha-instances.ts';
import { type Drill, type Findings, spread } from './findings.ts';

const SIZE = 3;
const LEASE_SECONDS = 15;
const REQUEST_MS = 500;
const OUTAGE_LIMIT_MS = 5_000;

export const replicaTakeover: Drill = {
  name: 'replica-takeover',
  about: 'replica mode: the active instance is killed repeatedly while clients use the standby',
  async run({ releases, kills }, findings) {
    for (const programs of releases) {
      findings.figure('etcd', programs.version);
      await killRepeatedly(programs, kills, findings);
    }
  },
};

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

async function killRepeatedly(
  programs: EtcdBinaries,
  kills: number,
  findings: Findings,
): Promise<void> {
  await using ha = await HaInstances.create({ programs, size: SIZE, sourceSize: SIZE });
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
    for (let kill = 1; kill <= kills; kill += 1) {
      const { active } = await ha.settle();
      const killedMs = performance.now();
      await active.kill();
      const key = Buffer.from('probe');
      const [readMs, writeMs] = await Promise.all([
        outageOf(() => client.kv.range({ key }, deadline()), killedMs),
        outageOf(() => client.kv.put({ key }, deadline()), killedMs),
      ]);
      outages.push(Math.max(readMs, writeMs));
    }
    await ha.settle();
    stop.abort();
    const acknowledged = await writing;
    const stored = new Set(await client.getAll().keys());
    await pair.untilEqual();
    const snapshots = ha.snapshotsSent - seeded;
    findings.check('outage in ms', Math.max(...outages) <= OUTAGE_LIMIT_MS, spread(outages));
    findings.figure('acknowledged writes', acknowledged.length);
    findings.none(
      'lost writes',
      acknowledged.filter(key => !stored.has(key)),
    );
    findings.check('the lease is alive', stored.has('leased'), `TTL ${LEASE_SECONDS} s`);
    findings.check('snapshots sent', snapshots === 0, snapshots);
  } finally {
    stop.abort();
    clearInterval(renewal);
    // Closing the client under an open stream would throw from an event handler.
    keepalives.end();
    await Promise.race([keepalivesEnded, sleep(LEASE_SECONDS * 1_000, undefined, { ref: false })]);
    client.close();
  }
}
