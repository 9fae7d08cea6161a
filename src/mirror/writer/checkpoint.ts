import { createHash } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES, toByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { SourceKind } from '../../base/model/position.ts';
import { isSourceKind } from '../../base/model/position.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { parseId, toId, toNumber } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import type { Checkpoint, KnownEntry, Promoted, Seeding } from './types.ts';

const FORMAT_VERSION = 1;
/** Format of a promoted checkpoint, so that releases that know nothing of promotion refuse it. */
const PROMOTED_FORMAT_VERSION = 2;
/**
 * Format for a source that has had several histories: releases that know of only one would go on with the log of
 * another. A promoted checkpoint has the promoted format instead, from which no release goes on.
 */
const HISTORIES_FORMAT_VERSION = 3;
/**
 * Format for a source that is not followed by its raft log: releases that know only raft would take its positions for
 * log entries. A promoted checkpoint has the promoted format instead.
 */
const KINDS_FORMAT_VERSION = 4;
const FORMATS: readonly unknown[] = [
  FORMAT_VERSION,
  PROMOTED_FORMAT_VERSION,
  HISTORIES_FORMAT_VERSION,
  KINDS_FORMAT_VERSION,
];
/** Most upstream clusters that a checkpoint names; limited because the checkpoint goes with every transaction. */
const MAX_UPSTREAM = 16;

/** A checkpoint as it is at the destination. `version` is that of the key: 0 when there is none. */
export interface FoundCheckpoint {
  readonly checkpoint: Checkpoint | undefined;
  readonly version: number;
  /** Destination revision of the transaction that wrote it. */
  readonly revision: number;
  /** ID of the cluster that answered. */
  readonly answeredBy: bigint;
}

/** One key per source cluster, so that several syncers can write into one destination. */
export function checkpointKey(prefix: ByteString, clusterId: bigint): ByteString {
  return (prefix + utf8ToByteString(clusterId.toString(16))) as ByteString;
}

/** Returns a short hash of a filter: each transaction carries the checkpoint, and prefixes may be many. */
export function filterMark({ text }: Pick<KeyFilter, 'text'>): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Encodes a checkpoint as JSON without undefined fields. IDs are hex strings: a JSON number can't hold 64 bits. */
export function encodeCheckpoint(checkpoint: Checkpoint): Uint8Array {
  const { known, seeding, promoted, upstream = [] } = checkpoint;
  const fields = {
    format: formatOf(checkpoint),
    cluster_id: checkpoint.clusterId.toString(16),
    source: checkpoint.source,
    index: checkpoint.index,
    term: checkpoint.term,
    revision: checkpoint.revision,
    writer: checkpoint.writer,
    parts_done: checkpoint.partsDone,
    known: known && { index: known.index, id: known.id.toString(16) },
    changing_auth: checkpoint.isChangingAuth,
    seeding: seeding && {
      ...seeding,
      reached: Buffer.from(seeding.reached, 'latin1').toString('base64'),
    },
    promoted: promoted && encodePromoted(promoted),
    filter: checkpoint.filter,
    skips_auth: checkpoint.skipsAuth || undefined,
    keeps_foreign: checkpoint.keepsForeign || undefined,
    history: checkpoint.history,
    diverged: checkpoint.diverged,
    successor: checkpoint.successor?.toString(16),
    seat: checkpoint.seat?.toString(16),
    upstream:
      upstream.length === 0
        ? undefined
        : upstream.slice(0, MAX_UPSTREAM).map(id => id.toString(16)),
  };
  return Buffer.from(JSON.stringify(fields));
}

function formatOf({ source, promoted, history, diverged, successor }: Checkpoint): number {
  if (promoted !== undefined) return PROMOTED_FORMAT_VERSION;
  if (source !== undefined) return KINDS_FORMAT_VERSION;
  const isFirst = [history, diverged, successor].every(mark => mark === undefined);
  return isFirst ? FORMAT_VERSION : HISTORIES_FORMAT_VERSION;
}

function encodePromoted(promoted: Promoted): object {
  return {
    at_ms: promoted.atMs,
    complete: promoted.isComplete,
    highest_revision: promoted.highestRevision,
    open_ms: promoted.openMs,
    witness: promoted.witness?.toString(16),
    bump_to: promoted.bumpTo,
    lease_grace: promoted.leaseGrace,
    lease_limit: promoted.leaseLimit,
    leases_settled: promoted.areLeasesSettled,
  };
}

/** Errors: DEST_CHECKPOINT_FORMAT. */
export function decodeCheckpoint(bytes: Uint8Array): Checkpoint {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch (error) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FORMAT',
      'the checkpoint is not JSON',
      {},
      { cause: error },
    );
  }
  const fields = fieldsOf(json);
  if (!FORMATS.includes(fields.format)) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FORMAT',
      `the checkpoint has format ${String(fields.format)}`,
    );
  }
  const { index, term, revision, writer, parts_done, filter, diverged } = fields;
  const clusterId = parseId(fields.cluster_id);
  if (clusterId === undefined || typeof writer !== 'string') {
    throw new SyncerError(
      'DEST_CHECKPOINT_FORMAT',
      'the checkpoint lacks its cluster or its writer',
    );
  }
  return {
    clusterId,
    source: decodeSource(fields.source),
    index: position(index, 'index'),
    term: position(term, 'term'),
    revision: position(revision, 'revision'),
    writer,
    partsDone: position(parts_done ?? 0, 'parts_done'),
    known: decodeKnown(fields.known),
    isChangingAuth: fields.changing_auth === true || undefined,
    seeding: fields.seeding === undefined ? undefined : decodeSeeding(fields.seeding),
    // The promoted format without its `promoted` field is an error: replication must not go on from it.
    promoted:
      fields.format === PROMOTED_FORMAT_VERSION ? decodePromoted(fields.promoted) : undefined,
    filter: typeof filter === 'string' ? filter : undefined,
    skipsAuth: fields.skips_auth === true || undefined,
    keepsForeign: fields.keeps_foreign === true || undefined,
    history: fields.history === undefined ? undefined : position(fields.history, 'history'),
    diverged: typeof diverged === 'string' ? diverged : undefined,
    successor: parseId(fields.successor),
    seat: parseId(fields.seat),
    upstream: Array.isArray(fields.upstream) ? clusterIds(fields.upstream) : undefined,
  };
}

/** Errors: DEST_CHECKPOINT_FORMAT for a kind of a later release. */
function decodeSource(source: unknown): SourceKind | undefined {
  if (source === undefined || source === 'raft') return undefined;
  if (isSourceKind(source)) return source;
  const text = `the checkpoint is of a source of another kind: ${JSON.stringify(source)}`;
  throw new SyncerError('DEST_CHECKPOINT_FORMAT', text);
}

/** Returns undefined when the field is missing, as in checkpoints of older releases. */
function decodeKnown(json: unknown): KnownEntry | undefined {
  const fields = fieldsOf(json);
  const id = parseId(fields.id);
  return id === undefined ? undefined : { index: position(fields.index, 'known.index'), id };
}

function clusterIds(values: readonly unknown[]): readonly bigint[] {
  return values.slice(0, MAX_UPSTREAM).flatMap(value => parseId(value) ?? []);
}

function decodePromoted(json: unknown): Promoted {
  const fields = fieldsOf(json);
  const { complete, leases_settled, open_ms, bump_to, lease_limit } = fields;
  if (typeof complete !== 'boolean' || typeof leases_settled !== 'boolean') {
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', 'the checkpoint has no usable promotion');
  }
  return {
    atMs: position(fields.at_ms, 'promoted.at_ms'),
    isComplete: complete,
    highestRevision: position(fields.highest_revision, 'promoted.highest_revision'),
    openMs: open_ms === undefined ? undefined : position(open_ms, 'promoted.open_ms'),
    witness: parseId(fields.witness),
    bumpTo: bump_to === undefined ? undefined : position(bump_to, 'promoted.bump_to'),
    leaseGrace: position(fields.lease_grace, 'promoted.lease_grace'),
    leaseLimit:
      lease_limit === undefined ? undefined : position(lease_limit, 'promoted.lease_limit'),
    areLeasesSettled: leases_settled,
  };
}

function decodeSeeding(json: unknown): Seeding {
  const fields = fieldsOf(json);
  const { index, term, reached, base } = fields;
  if (typeof reached !== 'string' || (base !== 'state' && base !== 'destination')) {
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', 'the checkpoint has no usable seeding');
  }
  return {
    index: position(index, 'seeding.index'),
    term: position(term, 'seeding.term'),
    reached: Buffer.from(reached, 'base64').toString('latin1') as ByteString,
    base,
  };
}

/** Reads the checkpoint, linearizably. Errors: those of the client, DEST_CHECKPOINT_FORMAT. */
export async function readCheckpoint(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<FoundCheckpoint> {
  const { kvs, header } = await client.range({ key: Buffer.from(key, 'latin1') });
  const answeredBy = toId(header?.cluster_id);
  const found = kvs?.[0];
  if (found === undefined) return { checkpoint: undefined, version: 0, revision: 0, answeredBy };
  return {
    checkpoint: decodeCheckpoint(found.value ?? new Uint8Array(0)),
    version: toNumber(found.version),
    revision: toNumber(found.mod_revision),
    answeredBy,
  };
}

/** A checkpoint that exists at the destination. */
export interface ExistingCheckpoint {
  readonly checkpoint: Checkpoint;
  /** Version of the checkpoint's key. */
  readonly version: number;
}

/**
 * Reads all checkpoints under a prefix. Skips values that can't be decoded: those put there by hand to keep an
 * etcd-syncer from writing, and those of a later release. Errors: those of the client.
 */
export async function readCheckpoints(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
): Promise<readonly ExistingCheckpoint[]> {
  const { kvs } = await client.range(keysUnder(prefix));
  return (kvs ?? []).flatMap(({ key, value, version }) => {
    const checkpoint = decodeIfKnown(value ?? EMPTY_BYTES);
    // Beside the checkpoints there are keys of replicas.
    if (checkpoint === undefined) return [];
    const isOwn = toByteString(key ?? EMPTY_BYTES) === checkpointKey(prefix, checkpoint.clusterId);
    return isOwn ? [{ checkpoint, version: toNumber(version) }] : [];
  });
}

/**
 * Decodes a checkpoint; undefined = the value was put by hand to keep an etcd-syncer from writing, is of a later
 * release, or is no checkpoint.
 */
export function decodeIfKnown(value: Uint8Array): Checkpoint | undefined {
  try {
    return decodeCheckpoint(value);
  } catch {
    return undefined;
  }
}

/**
 * Replaces checkpoints that were read before, all or none, which fences their writers. False = one of them has changed
 * since it was read. Errors: those of the client.
 */
export async function replaceCheckpoints(
  client: Pick<EtcdClient, 'txn'>,
  changes: readonly {
    readonly key: ByteString;
    /** Version of the key when it was read. */
    readonly version: number;
    readonly checkpoint: Checkpoint;
  }[],
): Promise<boolean> {
  const writer = new Writer(1024);
  for (const { key, version } of changes) writeVersionCompare(writer, key, version);
  for (const { key, checkpoint } of changes) {
    writePutOp(writer, key, encodeCheckpoint(checkpoint), 0n);
  }
  const { succeeded } = await client.txn(writer.finish());
  return succeeded === true;
}

function fieldsOf(json: unknown): Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null ? { ...json } : {};
}

function position(value: unknown, name: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new SyncerError('DEST_CHECKPOINT_FORMAT', `the checkpoint has no usable ${name}`);
}
