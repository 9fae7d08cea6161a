import * as z from 'zod';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { decodeJson, HEX_ID, NATURAL } from '../../base/util/stored-json.ts';

/* The format of the key that names a pair's primary. See docs/reference/api.md#the-primary-record. */

const FORMAT = 1;
/** Far beyond any clock, and far enough from the largest safe integer to be raised. */
const MAX_EPOCH = 2 ** 52;
const CAUSES = ['promotion', 'switchover', 'undo', 'confirmation', 'observation'] as const;
const CLOSED_REASONS = ['kubernetes', 'locks', 'revisions'] as const;

/** The wrong result that clients would get at the new primary. closed.ts explains each. */
export type ClosedReason = (typeof CLOSED_REASONS)[number];

/** The cluster IDs of a pair. They may be equal. */
export interface Roles {
  readonly primary: bigint;
  readonly standby: bigint;
}

export interface PrimaryRecord extends Roles {
  readonly epoch: number;
  readonly cause: (typeof CAUSES)[number];
  /** False while clients must wait for the operator's confirmation. */
  readonly isOpen: boolean;
  readonly closedFor?: readonly ClosedReason[] | undefined;
  /** True if the promotion may have lost writes, whose revisions clients may remember. */
  readonly isFailover?: boolean | undefined;
  /** True if it was written to the standby. Only this tells clusters with equal IDs apart. */
  readonly isAtStandby?: boolean | undefined;
  /** Mirror mode: the time of this cluster's last promotion, which must not be recorded again. */
  readonly promotedMs?: number | undefined;
  /** Replica mode: the last revision that the promoted cluster shares with the other one. */
  readonly commonRevision?: number | undefined;
  /** The primary's members whose data the promotion has found to be wrong. */
  readonly differingMembers?: readonly bigint[] | undefined;
}

const STORED = z.object({
  format: z.literal(FORMAT),
  epoch: z.int().min(1).max(MAX_EPOCH),
  primary: HEX_ID,
  standby: HEX_ID,
  cause: z.enum(CAUSES),
  open: z.boolean(),
  // A reason from a later release must not make the record unreadable.
  closed_for: z.array(z.enum(CLOSED_REASONS)).min(1).readonly().optional().catch(undefined),
  failover: z.boolean().optional(),
  at_standby: z.boolean().optional(),
  promoted_ms: NATURAL.optional(),
  common_revision: NATURAL.optional(),
  differing_members: z.array(HEX_ID).optional(),
});

/** The prefix of all pairs' records. */
export function primaryPrefix(checkpointPrefix: string): ByteString {
  return utf8ToByteString(`${checkpointPrefix}primary/`);
}

/** The key is the same in both directions. */
export function primaryKey(checkpointPrefix: string, { primary, standby }: Roles): ByteString {
  const ids = primary < standby ? [primary, standby] : [standby, primary];
  return (primaryPrefix(checkpointPrefix) + ids.map(id => id.toString(16)).join('-')) as ByteString;
}

/**
 * Returns an epoch above all that are known. The clock puts it above the unknown ones too: a failover
 * cannot ask the lost cluster, and a restore makes a cluster forget its latest record.
 */
export function nextEpoch(nowMs: number, ...known: readonly (number | undefined)[]): number {
  return Math.min(MAX_EPOCH, Math.max(Math.floor(nowMs), ...known.map((epoch = 0) => epoch + 1)));
}

export function encodePrimaryRecord(record: PrimaryRecord): Uint8Array {
  const stored: z.input<typeof STORED> = {
    format: FORMAT,
    epoch: record.epoch,
    primary: record.primary.toString(16),
    standby: record.standby.toString(16),
    cause: record.cause,
    open: record.isOpen,
    closed_for: record.closedFor,
    failover: record.isFailover || undefined,
    at_standby: record.isAtStandby || undefined,
    promoted_ms: record.promotedMs,
    common_revision: record.commonRevision,
    differing_members: record.differingMembers?.map(id => id.toString(16)),
  };
  return Buffer.from(JSON.stringify(stored));
}

/** Returns undefined if the value is malformed, or has an unknown format. */
export function decodePrimaryRecord(value: Uint8Array): PrimaryRecord | undefined {
  const stored = decodeJson(STORED, value);
  if (stored === undefined) return undefined;
  return {
    epoch: stored.epoch,
    primary: stored.primary,
    standby: stored.standby,
    cause: stored.cause,
    isOpen: stored.open,
    closedFor: stored.closed_for,
    isFailover: stored.failover,
    isAtStandby: stored.at_standby,
    promotedMs: stored.promoted_ms,
    commonRevision: stored.common_revision,
    differingMembers: stored.differing_members,
  };
}

/** Returns the latest of a cluster's records that names it. Others are copies from its source. */
export function latestOwnRecord(cluster: {
  readonly clusterId: bigint | undefined;
  readonly records: readonly PrimaryRecord[];
}): PrimaryRecord | undefined {
  return cluster.records
    .filter(({ primary, standby }) => [primary, standby].some(id => id === cluster.clusterId))
    .sort((a, b) => b.epoch - a.epoch)[0];
}

export const RETURNED = 'the old primary has been confirmed as the primary again';
export const LATE_SWITCHOVER =
  "a switchover has finished although its source had been promoted, so both clusters accept writes, and the primary record names the switchover's target";

/** Names both clusters, since the other may be down, and the primary may have no record or several. */
export function confirmationCommand({ primary, standby }: Roles): string {
  const other = standby === 0n ? '' : ` --cluster-id=${standby.toString(16)}`;
  return `etcd-syncer promote --confirm-primary=${primary.toString(16)}${other}`;
}

/** Tells the operator how to get a standby again after confirming the old primary. */
export function adviseAfterReturn(promotedId: string): string {
  return `Keep clients away from the promoted cluster, and run \`etcd-syncer promote --undo --cluster-id=${promotedId}\`, which saves its writes and makes it the standby again`;
}

/** Either cluster may have clients by now, so the operator has to choose. */
export function adviseAfterLateSwitchover(promotedId: string, targetId: string): string {
  return `To keep the target, cluster ${targetId}, move all clients there and run \`etcd-syncer promote --undo --cluster-id=${promotedId}\`. To keep cluster ${promotedId}, run \`etcd-syncer promote --confirm-primary=${promotedId} --cluster-id=${targetId} --accept-loss\`, move all clients there, and repeat the failback. Either way, the other cluster's writes are saved. Restart the clients that move`;
}
