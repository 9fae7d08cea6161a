import { randomUUID } from 'node:crypto';
import type { ByteString } from '../src/base/model/bytes.ts';
import type { EtcdCluster, EtcdMember } from '../test/kit/cluster.ts';
import type { Syncer } from '../test/kit/syncer.ts';
import { pidsOf } from './clusters.ts';
import { Meter } from './measure.ts';
import type { Running } from './processes.ts';
import { benchValue, RawClient } from './raw-client.ts';
import { until } from './until.ts';

/** A running contender, with its destination or standby. Its figures are named `replica_*`. */
export interface Replica extends Running {
  /** The members of the destination or standby. A native etcd member has none. */
  readonly members: readonly EtcdMember[];
  /** The processes of a native contender, which are measured together. */
  readonly learners?: readonly EtcdMember[];
  /** The client URL that serves the replicated data. */
  readonly readUrl: string;
  /** Throws unless the copy equals the source. The last write must have arrived. */
  expectEqual(): Promise<void>;
}

export interface SyncerReplica extends Replica {
  readonly syncer: Syncer;
}

export function meterOf(source: EtcdCluster, replica: Replica): Meter {
  const pids = replica.learners?.map(({ pid }) => pid) ?? replica.pid;
  return new Meter({ replica: pids, destination: pidsOf(replica), source: pidsOf(source) });
}

/** An unused key. Writes are replicated in order, so its arrival implies all earlier writes. */
export function newMarker(): ByteString {
  return `marker/${randomUUID()}` as ByteString;
}

/** Waits until everything that the source has acknowledged can be read at the copy. */
export async function untilReplicated(source: EtcdCluster, { readUrl }: Replica): Promise<void> {
  using original = new RawClient(source);
  using copy = new RawClient(readUrl);
  const marker = newMarker();
  await original.put(marker, benchValue(0));
  await until(() => copy.has(marker));
}

/** Ends a run: one that was fast but wrong must not produce figures. */
export async function verify(source: EtcdCluster, replica: Replica): Promise<void> {
  await untilReplicated(source, replica);
  await replica.expectEqual();
}
