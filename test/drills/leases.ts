import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, EtcdLeaseInvalidError, isRecoverableError } from 'etcd3';
import { forEachKey } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { differences, readContents } from '../kit/compare.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { Deletes } from './deletes.ts';
import type { Drill } from './findings.ts';
import { LeaseOwner } from './lease-owner.ts';
import { MemorySampler, mib } from './memory.ts';

const TTL = 60;
const PREFIX = 'leased/';
const SETTLE_MS = 600_000;
const IDLE_SECONDS = 30;
/** USER_HZ, the unit of CPU time in /proc. */
const TICKS_PER_SECOND = 100;
const CPU_LIMIT = 0.1;
const MEMORY_LIMIT = 300 * 1024 * 1024;

/**
 * Replicates as many leases as a large service registry has. Measures their idle cost, and checks
 * that none is lost or revoked out of order.
 */
export const leases: Drill = {
  name: 'leases',
  about: "100,000 leases: idle cost, loss of the destination's leader, a full outage, revocation",
  async run(options, findings) {
    await using source = await EtcdCluster.start({ programs: options.source });
    await using destination = await EtcdCluster.start({ programs: options.destination, size: 3 });
    await using syncer = await Syncer.create([
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
      `--lease-ttl-floor=${options.floor}s`,
      '--join',
    ]);
    syncer.start();
    await syncer.caughtUp();
    const memory = new MemorySampler(() => syncer.pid);
    await using owner = await LeaseOwner.start(source.endpoints, TTL);
    const bulk = { endpoints: source.endpoints, from: 1, to: options.leases + 1 };
    const grantedMs = await timed(() =>
      forEachKey(bulk, async (client, number) => {
        const ID = idOf(number);
        await client.leaseClient.leaseGrant({ ID, TTL });
        owner.own(ID);
        await client
          .put(`${PREFIX}${String(number).padStart(8, '0')}`)
          .value('v')
          .lease(ID);
      }),
    );
    const arrivedMs = await timed(() => untilEqual(source, destination));
    findings.figure(
      'seconds to grant, further seconds until equal',
      `${sec(grantedMs)}, ${sec(arrivedMs)}`,
    );
    await syncer.caughtUp();
    const before = cpuSeconds(syncer.pid);
    await sleep(IDLE_SECONDS * 1_000);
    const share = (cpuSeconds(syncer.pid) - before) / IDLE_SECONDS;
    const percent = `${(share * 100).toFixed(1)} %`;
    findings.check('idle CPU use, as a share of one core', share < CPU_LIMIT, percent);

    const reader = new Etcd3({ hosts: destination.endpoints });
    const deletes = await Deletes.watch(destination.endpoints, PREFIX);
    const leader = await destination.leader();
    await leader.stop('SIGKILL');
    await sleep(TTL * 500);
    leader.start();
    await destination.ready();
    findings.none('missing after the leader was killed', await missing(options.leases, reader));
    for (const member of destination.members) await member.stop('SIGKILL');
    await sleep(options.outage * 1_000);
    for (const member of destination.members) member.start();
    await destination.ready();
    await syncer.caughtUp(SETTLE_MS);
    // Any lease whose keepalives did not resume expires within this time.
    await sleep((TTL + IDLE_SECONDS) * 1_000);
    findings.none('missing after the full outage', await missing(options.leases, reader));
    findings.none('keys deleted during the faults', deletes.keys);
    const lost = syncer.output.split('DEST_LEASE_LOST').length - 1;
    findings.check('times that leases were lost and recreated', lost === 0, lost);
    memory.stop();
    const { total, anonymous } = memory.max;
    const limit = `peak RSS, below ${mib(MEMORY_LIMIT)}`;
    findings.check(limit, total < MEMORY_LIMIT, `${mib(total)}, ${mib(anonymous)} anonymous`);

    deletes.close();
    const destinationDeletes = await Deletes.watch(destination.endpoints, PREFIX);
    const sourceDeletes = await Deletes.watch(source.endpoints, PREFIX);
    let gone = 0;
    const revokedMs = await timed(async () => {
      await forEachKey(bulk, async (client, number) => {
        const ID = idOf(number);
        owner.disown(ID);
        if (!(await tryRevoke(client, ID))) gone += 1;
      });
      await untilEqual(source, destination);
    });
    findings.figure('seconds to revoke, until equal', sec(revokedMs));
    findings.figure('leases already gone when revoked', gone);
    const isSeen = ({ keys }: Deletes): boolean => keys.length >= options.leases;
    await until(
      () => isSeen(sourceDeletes) && isSeen(destinationDeletes),
      'all deletes to be seen',
      SETTLE_MS,
    );
    // A lease is revoked after its keys are deleted. A longer wait would let it expire instead.
    await until(
      async () => (await reader.leaseClient.leaseLeases()).leases.length === 0,
      'the last leases to be revoked',
      TTL * 500,
    );
    findings.none('revoked out of order', destinationDeletes.outOfOrder(sourceDeletes));
    destinationDeletes.close();
    sourceDeletes.close();
    reader.close();
  },
};

/** Half of the IDs are negative, which etcd allows. */
function idOf(number: number): string {
  return String(number % 2 === 0 ? number : -number);
}

/**
 * Revokes a lease. Returns false if it no longer exists, because it expired while its owner was
 * busy or an earlier response was lost.
 */
async function tryRevoke(client: Etcd3, ID: string): Promise<boolean> {
  for (;;) {
    try {
      await client.leaseClient.leaseRevoke({ ID });
      return true;
    } catch (error) {
      if (error instanceof EtcdLeaseInvalidError) return false;
      // Members can be overloaded, since everything runs on one machine.
      if (!(error instanceof Error)) throw error;
      // After several timeouts, the client's circuit breaker rejects calls for a few seconds.
      if ('isBrokenCircuitError' in error) await sleep(1_000);
      else if (!isRecoverableError(error)) throw error;
    }
  }
}

/** Reports whether the destination's lease and key counts differ from `count`. */
async function missing(count: number, reader: Etcd3): Promise<string[]> {
  const { leases } = await reader.leaseClient.leaseLeases();
  const keys = await reader.getAll().prefix(PREFIX).count();
  const found: string[] = [];
  if (leases.length !== count) found.push(`${leases.length} leases of ${count}`);
  if (keys !== count) found.push(`${keys} keys of ${count}`);
  return found;
}

/** Waits until both clusters hold the same keys and leases. */
async function untilEqual(source: EtcdCluster, destination: EtcdCluster): Promise<void> {
  const wanted = await readContents(source.endpoints);
  await until(
    async () => differences(wanted, await readContents(destination.endpoints)).length === 0,
    'both clusters to be equal',
    SETTLE_MS,
  );
}

/** The CPU time that a process has used. */
function cpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  // utime and stime, fields 14 and 15 of the full line.
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

function sec(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
