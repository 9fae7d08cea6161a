import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { forEachKey } from '../kit/bulk.ts';
import type { EtcdMember } from '../kit/cluster.ts';
import type { LinkFaults } from '../kit/fault-link.ts';
import { until } from '../kit/until.ts';
import { CLOCK_JUMPED, CLOCK_SIGNAL } from './clock-jump.ts';
import type { FaultTarget, LinkedInstance } from './linked-instance.ts';
import type { FaultRig, LinkedCluster } from './rig.ts';

/** A temporary fault that can be injected into the rig. */
export interface Fault {
  readonly name: string;
  /** Whether CI runs it. */
  readonly isShort?: boolean;
  /** Requires a passive instance. */
  readonly needsPassive?: boolean;
  /** Returns why the fault cannot be injected on this machine, or undefined if it can. */
  readonly missing?: (rig: FaultRig) => string | undefined;
  /** Injects the fault. Returns a function that ends it, which is called `holdMs` later. */
  begin(rig: FaultRig): Promise<() => Promise<void>>;
}

const CAUGHT_UP_MS = 120_000;

function network(name: string, way: FaultTarget, faults: LinkFaults): Fault {
  return {
    name,
    begin: async rig => {
      await rig.active.between(way, faults);
      return async () => rig.heal();
    },
  };
}

function instanceFault(
  name: string,
  which: (rig: FaultRig) => LinkedInstance,
  signal: 'SIGKILL' | 'SIGSTOP',
): Omit<Fault, 'needsPassive'> {
  return {
    name: `${name}: ${signal}`,
    begin: async rig => {
      const instance = which(rig);
      if (signal === 'SIGSTOP') {
        instance.syncer.signal(signal);
        return async () => instance.syncer.signal('SIGCONT');
      }
      await instance.syncer.kill(signal);
      return async () => instance.run();
    },
  };
}

function leaderFault(
  name: string,
  side: (rig: FaultRig) => LinkedCluster,
  begin: (leader: EtcdMember) => Promise<() => void>,
): Fault {
  return {
    name,
    begin: async rig => {
      const { cluster } = side(rig);
      const end = await begin(await cluster.leader());
      return async () => end();
    },
  };
}

const source = (rig: FaultRig): LinkedCluster => rig.source;
const destination = (rig: FaultRig): LinkedCluster => rig.destination;

async function kill(member: EtcdMember): Promise<() => void> {
  await member.stop('SIGKILL');
  return () => member.start();
}

async function freeze(member: EtcdMember): Promise<() => void> {
  member.signal('SIGSTOP');
  return () => member.signal('SIGCONT');
}

const processes: readonly Fault[] = [
  instanceFault('active instance', rig => rig.active, 'SIGKILL'),
  instanceFault('active instance', rig => rig.active, 'SIGSTOP'),
  leaderFault("source's leader: SIGKILL", source, kill),
  leaderFault("source's leader: SIGSTOP", source, freeze),
  leaderFault("destination's leader: SIGKILL", destination, kill),
  leaderFault("destination's leader: SIGSTOP", destination, freeze),
];

/** Faults that need several instances. */
const haFaults: readonly Fault[] = [
  { ...instanceFault('passive instance', rig => rig.passive, 'SIGKILL'), needsPassive: true },
  { ...instanceFault('passive instance', rig => rig.passive, 'SIGSTOP'), needsPassive: true },
  {
    name: 'network: the active instance is isolated',
    needsPassive: true,
    begin: async rig => {
      await cutOff(rig.active);
      return async () => rig.heal();
    },
  },
  {
    name: 'host: the active instance vanishes without closing its connections',
    needsPassive: true,
    begin: async rig => {
      const { active } = rig;
      await cutOff(active);
      await active.syncer.kill('SIGKILL');
      return async () => {
        rig.heal();
        active.run();
      };
    },
  },
  {
    name: 'partition: active and passive instance',
    needsPassive: true,
    begin: async rig => {
      rig.active.toPassive({ holds: 'both' });
      return async () => rig.heal();
    },
  },
  {
    name: 'partition: passive instance and destination',
    needsPassive: true,
    begin: async rig => {
      await rig.passive.between('destination', { holds: 'both' });
      return async () => rig.heal();
    },
  },
];

async function cutOff(instance: LinkedInstance): Promise<void> {
  await instance.between('both', { holds: 'both' });
  instance.toPassive({ holds: 'both' });
}

const partitions: readonly Fault[] = [
  network('partition: active instance and source', 'source', { holds: 'both' }),
  {
    ...network('partition: active instance and destination', 'destination', { holds: 'both' }),
    isShort: true,
  },
  network('partition: active instance and both', 'both', { holds: 'both' }),
  ...(
    [
      ["partition: source's leader and followers", source],
      ["partition: destination's leader and followers", destination],
    ] as const
  ).map(([name, side]) => ({
    name,
    begin: async (rig: FaultRig) => {
      await rig.isolateLeader(side(rig));
      return async () => rig.heal();
    },
  })),
  network('one way: what the source sends is lost', 'source', { holds: 'answers' }),
  network('one way: what the source is sent is lost', 'source', { holds: 'requests' }),
  network('one way: what the destination answers is lost', 'destination', { holds: 'answers' }),
  network('one way: what the destination is sent is lost', 'destination', { holds: 'requests' }),
  ...(['source', 'destination'] as const).map(way => ({
    name: `half open: connections with the ${way}`,
    begin: async (rig: FaultRig) => {
      rig.active.halfOpen(way);
      return async () => rig.heal();
    },
  })),
];

const degradedLinks: readonly Fault[] = [
  network('weak: 30 ms each way, everywhere', 'both', { delayMs: 30 }),
  network('weak: 200 ms each way, everywhere', 'both', { delayMs: 200 }),
  network('weak: 1 % of what is sent resets its connection', 'both', { resets: 0.01 }),
  network('weak: 64 KiB/s a connection', 'both', { bytesPerSecond: 64 * 1024 }),
];

const disks: readonly Fault[] = [
  {
    name: 'disk: full on the active instance',
    missing: ({ active }) => (active.disk === undefined ? 'a tmpfs cannot be mounted' : undefined),
    begin: async ({ active }) => {
      const { disk, syncer } = active;
      if (disk === undefined) throw new Error('the instance has no dedicated disk');
      const filler = join(dirname(disk.dataDir), 'filler');
      // Write until the disk is full.
      try {
        for (let piece = 0; ; piece += 1) {
          writeFileSync(filler, Buffer.alloc(64 * 1024), { flag: 'a' });
          if (piece > 100_000) throw new Error('the disk never filled up');
        }
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
      }
      return async () => {
        await syncer.until(({ phase }) => phase === 'stopped');
        rmSync(filler);
      };
    },
  },
  {
    name: 'disk: each fsync of the active instance takes 200 ms more',
    missing: () => straceUnavailableReason(),
    begin: async ({ active }) => {
      const calls = 'fsync,fdatasync,msync';
      const inject = `inject=${calls}:delay_enter=200000`;
      const args = ['-f', '-qq', '-o', '/dev/null', '-e', `trace=${calls}`, '-e', inject];
      const child = spawn('strace', [...args, '-p', String(active.syncer.pid)], {
        stdio: 'ignore',
      });
      const exited = once(child, 'exit');
      return async () => {
        const hasEnded = child.exitCode !== null;
        child.kill('SIGINT');
        await exited;
        if (hasEnded) throw new Error('strace did not stay attached');
      };
    },
  },
];

/** Enough entries that the source discards the ones that the active instance still needs. */
const BEYOND_LOG = 5_000;
const CHURN_KEYS = 400;
const CHURN_BYTES = 256;
/** etcd keeps all entries for 30 s after it has sent a snapshot. */
const RETENTION_MS = 31_000;
/** How long the snapshot transfer to the learner should take. */
const RECEIVE_SECONDS = 3;
/** Throttles the link to the destination, so that loading a snapshot also takes a few seconds. */
const SLOW = { bytesPerSecond: 24 * 1024 };

/** The stage of a snapshot at which a fault begins. */
export type SnapshotStep = 'received' | 'loaded';

/**
 * Wraps a fault so that it begins while the active instance, after a long outage, is receiving or
 * loading a snapshot.
 */
export function inSnapshot(fault: Fault, step: SnapshotStep): Fault {
  return {
    ...fault,
    name: `while a snapshot is ${step}, ${fault.name}`,
    begin: async rig => {
      for (const { syncer } of rig.replicas) await syncer.kill('SIGKILL');
      await sleep(Math.max(0, rig.snapshotAtMs + RETENTION_MS - performance.now()));
      await writeBeyondLog(rig);
      const bytesPerSecond = Math.ceil((await databaseBytes(rig)) / RECEIVE_SECONDS);
      for (const instance of rig.replicas) {
        instance.peerLink.set({ bytesPerSecond });
        await instance.between('destination', SLOW);
      }
      rig.runAll();
      const found = (): LinkedInstance | undefined => rig.replicas.find(isAtStep[step]);
      await until(() => found() !== undefined, `a snapshot to be ${step}`, CAUGHT_UP_MS);
      const receiver = found();
      if (receiver === undefined) throw new Error(`the snapshot is no longer being ${step}`);
      rig.active = receiver;
      const end = await fault.begin(rig);
      return async () => {
        await end();
        rig.heal();
        // etcd sets no deadline on a snapshot transfer (docs/reference/limits.md). Only TCP keepalives would
        // end it, minutes later.
        for (const { peerLink } of rig.replicas) peerLink.endHalfOpen();
        // The snapshot may have been sent again during the fault.
        rig.snapshotAtMs = performance.now();
      };
    },
  };
}

const isAtStep: Readonly<Record<SnapshotStep, (instance: LinkedInstance) => boolean>> = {
  received: ({ syncer }) => {
    const dir = join(syncer.dataDir, 'snapshot');
    return existsSync(dir) && readdirSync(dir).some(name => name.startsWith('receiving-'));
  },
  loaded: ({ syncer }) => {
    const lastRun = syncer.output.split('"msg":"joined the primary as a learner"').at(-1) ?? '';
    return (
      /"msg":"(loading a snapshot|seeding)"/.test(lastRun) && !lastRun.includes('"msg":"seeded"')
    );
  },
};

async function writeBeyondLog({ source: { cluster, login } }: FaultRig): Promise<void> {
  let done = 0;
  await forEachKey(
    { endpoints: cluster.endpoints, from: 0, to: BEYOND_LOG, auth: login },
    async (client, number) => {
      try {
        await client.put(`churn/${number % CHURN_KEYS}`).value(String(number).padEnd(CHURN_BYTES));
        done += 1;
      } catch {
        // Concurrent auth changes make some requests fail, but enough succeed.
      }
    },
  );
  if (done < BEYOND_LOG / 2) throw new Error(`only ${done} of ${BEYOND_LOG} writes succeeded`);
}

/**
 * The size of the source's largest database. Retried, because under load a login can outlast
 * etcdctl's timeout.
 */
async function databaseBytes({ source: { cluster } }: FaultRig): Promise<number> {
  let bytes = 0;
  await until(async () => {
    const printed = await cluster.etcdctl(['endpoint', 'status', '-w', 'json']);
    const members = JSON.parse(printed) as { Status: { dbSize: number } }[];
    bytes = Math.max(...members.map(({ Status }) => Status.dbSize));
    return true;
  }, 'the size of the database');
  return bytes;
}

const clocks: readonly Fault[] = [
  {
    name: "clock: the active instance's time jumps an hour ahead, then a day back",
    begin: async ({ active: { syncer } }) => {
      const jump = async (): Promise<void> => {
        const before = syncer.output.split(CLOCK_JUMPED).length;
        syncer.signal(CLOCK_SIGNAL);
        await until(() => syncer.output.split(CLOCK_JUMPED).length > before, 'the clock to jump');
      };
      await jump();
      return jump;
    },
  },
];

function straceUnavailableReason(): string | undefined {
  try {
    execFileSync('strace', ['-qq', '-o', '/dev/null', '-e', 'trace=fsync', 'true']);
    return undefined;
  } catch {
    return 'strace is not installed, or lacks permission to trace';
  }
}

/**
 * All faults, including one during a snapshot. The first injects nothing and serves as the
 * baseline.
 */
export const FAULTS: readonly Fault[] = [
  { name: 'none', begin: async () => async () => undefined },
  ...processes,
  ...haFaults,
  ...partitions,
  ...degradedLinks,
  ...disks,
  ...clocks,
  inSnapshot(
    instanceFault('active instance', rig => rig.active, 'SIGKILL'),
    'loaded',
  ),
];

/**
 * Faults at the destination are injected while a snapshot is loaded, and the others while it is
 * received.
 */
function stepsOf(name: string): readonly SnapshotStep[] {
  if (/destination|both|full/.test(name)) return ['loaded'];
  return name.startsWith('active instance: ') ? ['received', 'loaded'] : ['received'];
}

/** Every fault that needs no passive instance, injected during a snapshot. */
export const SNAPSHOT_FAULTS: readonly Fault[] = [
  ...processes,
  ...partitions,
  ...degradedLinks,
  ...disks,
  ...clocks,
].flatMap(fault => stepsOf(fault.name).map(step => inSnapshot(fault, step)));
