import { createHash } from 'node:crypto';
import * as z from 'zod';
import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { EMPTY_BYTES, toByteString, utf8ToByteString } from '../base/model/bytes.ts';
import type { KeyFilter, KeySelection } from '../base/model/key-filter.ts';
import { SOURCE_KINDS } from '../base/model/position.ts';
import { HEX_ID, lenient, NATURAL, validItems } from '../base/util/stored-json.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import { isCheckpointName, readOwnKeys } from './own-keys.ts';
import { promotionRecordOf, REPLICATING, seedingOf } from './stage.ts';
import type {
  Checkpoint,
  PromotionRecord,
  PromotionRecordFields,
  RecordedOutage,
  Seeding,
  Stage,
} from './types.ts';

/*
 * Encodes and reads the checkpoint: the destination key that records how far replication
 * has got. It is written in the same transaction as the data, so the two always agree. `Checkpoint`
 * in types.ts describes the fields. A checkpoint is written in the lowest format version that is
 * safe, so that an older release refuses only checkpoints that it would misread.
 */

const FORMAT_VERSION = 1;
/** Format of a promoted checkpoint. Releases that do not support promotion refuse it. */
const PROMOTED_FORMAT_VERSION = 2;
/**
 * Format for a source whose history has diverged, as after a restore from a backup, or was replaced
 * with `resync`. Releases that assume a single history would otherwise continue with the wrong log.
 * A promoted checkpoint uses the promoted format instead, from which no release continues.
 */
const HISTORIES_FORMAT_VERSION = 3;
/**
 * Format for a source other than the raft log. Releases that support only raft would otherwise
 * mistake its positions for log indexes. A promoted checkpoint uses the promoted format instead.
 */
const SOURCE_KIND_FORMAT_VERSION = 4;
/**
 * Format from a failback until the destination is seeded. Releases that ignore `saved_revision` would
 * otherwise overwrite writes that were not saved.
 */
const FAILBACK_FORMAT_VERSION = 5;
/** Format during `promote --standby-only`. Only that command reads it. */
export const STANDBY_ONLY_FORMAT_VERSION = 6;
/** Format during a rehearsal. Older releases would finish it as a real promotion. */
const REHEARSAL_FORMAT_VERSION = 7;
/**
 * Limits the list of clusters that are replicated into the source, which serves to detect loops.
 * Every transaction carries the checkpoint, so it must stay small.
 */
const MAX_UPSTREAM = 16;
const MAX_DOUBT_LENGTH = 240;

/**
 * The result of reading the checkpoint key. `version` is the key's version, or 0 if it does not
 * exist.
 */
export interface FoundCheckpoint {
  readonly checkpoint: Checkpoint | undefined;
  readonly version: number;
  /** Destination revision of the transaction that wrote it. */
  readonly revision: number;
  /** ID of the cluster that responded. */
  readonly answeredBy: bigint;
}

/**
 * There is one key per source cluster, so that several sources can be replicated to one
 * destination.
 */
export function checkpointKey(prefix: ByteString, clusterId: bigint): ByteString {
  return (prefix + utf8ToByteString(clusterId.toString(16))) as ByteString;
}

/**
 * Returns a short hash of a filter. The prefixes themselves could be too long to send with every
 * transaction.
 */
export function filterHash({ text }: Pick<KeyFilter, 'text'>): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** 0.5.0 would compare a watch's digest with a request ID, and report a restore. */
function knownField({ source }: Pick<Checkpoint, 'source'>): 'known' | 'known_revision' {
  return source === 'watch' ? 'known_revision' : 'known';
}

/**
 * Encodes a checkpoint as JSON, omitting undefined fields. IDs are hex strings, because a JSON
 * number cannot hold 64 bits. The learner's ID is stored as `seat`, and the stopwatch lease as
 * `witness`.
 */
export function encodeCheckpoint(checkpoint: Checkpoint): Uint8Array {
  const { policy, known, audited, upstream = [] } = checkpoint;
  const [seeding, promotionRecord] = [seedingOf(checkpoint), promotionRecordOf(checkpoint)];
  const fields = {
    format: formatOf(checkpoint),
    cluster_id: checkpoint.clusterId.toString(16),
    source: checkpoint.source,
    index: checkpoint.index,
    term: checkpoint.term,
    revision: checkpoint.revision,
    writer: checkpoint.writer,
    parts_done: checkpoint.partsDone,
    [knownField(checkpoint)]: known && { index: known.index, id: known.id.toString(16) },
    changing_auth: checkpoint.isChangingAuth,
    seeding: seeding && {
      ...seeding.progress,
      reached: Buffer.from(seeding.progress.reached, 'latin1').toString('base64'),
    },
    saved_revision: seeding?.savedRevision,
    saved_crc: seeding?.savedCrc,
    follows_failback: policy.followsFailback || undefined,
    serves_other_pairs: policy.servesOtherPairs || undefined,
    source_endpoints: policy.sourceEndpoints,
    audited: audited && [audited.revision, audited.version],
    promoted: promotionRecord && encodePromotionRecord(promotionRecord),
    filter: policy.filter,
    prefix: policy.prefix,
    skips_auth: policy.skipsAuth || undefined,
    keeps_foreign: policy.keepsForeign || undefined,
    other_writers: checkpoint.hasOtherWriters || undefined,
    other_tenants: checkpoint.hasOtherTenants || undefined,
    lease_series: checkpoint.leaseSeries?.map(series => series.toString(16)),
    primary_epoch: checkpoint.primaryEpoch,
    indirect: checkpoint.isIndirect || undefined,
    watches: checkpoint.watches,
    history: policy.history,
    diverged: checkpoint.diverged,
    doubt: checkpoint.doubt?.slice(0, MAX_DOUBT_LENGTH),
    differing_members: checkpoint.differingMembers,
    successor: checkpoint.successor?.toString(16),
    seat: checkpoint.learnerId?.toString(16),
    backlog: checkpoint.hasBacklog || undefined,
    upstream:
      upstream.length === 0
        ? undefined
        : upstream.slice(0, MAX_UPSTREAM).map(id => id.toString(16)),
  };
  return Buffer.from(JSON.stringify(fields));
}

/** For a copy in a local file. A checkpoint for a cluster comes from `transition`. */
export function checkpointText(checkpoint: Checkpoint): string {
  return Buffer.from(encodeCheckpoint(checkpoint)).toString();
}

function formatOf({ source, stage, policy, diverged, successor }: Checkpoint): number {
  if (stage.kind === 'rehearsing') return REHEARSAL_FORMAT_VERSION;
  if (stage.kind === 'promoted') return PROMOTED_FORMAT_VERSION;
  if (stage.kind === 'seeding' && stage.savedRevision !== undefined) return FAILBACK_FORMAT_VERSION;
  if (source !== undefined) return SOURCE_KIND_FORMAT_VERSION;
  const isFirstHistory = [policy.history, diverged, successor].every(value => value === undefined);
  return isFirstHistory ? FORMAT_VERSION : HISTORIES_FORMAT_VERSION;
}

function encodePromotionRecord(promotionRecord: PromotionRecordFields): object {
  return {
    at_ms: promotionRecord.atMs,
    complete: promotionRecord.isComplete,
    highest_revision: promotionRecord.highestRevision,
    open_ms: promotionRecord.openMs,
    open_revision: promotionRecord.openRevision,
    witness: promotionRecord.stopwatchLease?.toString(16),
    keys: promotionRecord.keys && {
      prefixes: promotionRecord.keys.prefixes,
      exclude_prefixes: promotionRecord.keys.excludePrefixes,
      dest_prefix: promotionRecord.keys.destPrefix,
    },
    bump_to: promotionRecord.bumpTo,
    outage: promotionRecord.outage && {
      caught_up_ms: promotionRecord.outage.caughtUpMs,
      source_rate: promotionRecord.outage.sourceRate,
      bump_limit: promotionRecord.outage.bumpLimit,
    },
    keeps_history: promotionRecord.keepsHistory,
    lease_grace: promotionRecord.leaseGrace,
    lease_grace_prefixes: promotionRecord.leaseGracePrefixes?.length
      ? promotionRecord.leaseGracePrefixes
      : undefined,
    lease_limit: promotionRecord.leaseLimit,
    leases_settled: promotionRecord.areLeasesSettled,
  };
}

/** `lenient` treats an invalid value as absent, instead of rejecting the checkpoint. */
const FLAG = lenient(z.literal(true));
const MEMBER_IDS = z.array(HEX_ID.transform(id => id.toString(16)));
const WITH_ID = z.object({ id: HEX_ID });

/**
 * `known` is the index and request ID of a recent entry. It counts as absent if it has no valid ID,
 * as in checkpoints of older releases. With an ID, the index is required.
 */
const KNOWN = z.preprocess(
  known => (WITH_ID.safeParse(known).success ? known : undefined),
  z.object({ index: NATURAL, id: HEX_ID }).optional(),
);

const SEEDING = z.object({
  undo: z.boolean().optional(),
  discarded: lenient(z.object({ after: NATURAL, upTo: NATURAL.optional() })),
  since: lenient(NATURAL),
  succession: lenient(NATURAL),
  foreign: lenient(z.boolean()),
  rehearsed: lenient(z.boolean()),
  formerRevision: lenient(NATURAL),
  index: NATURAL,
  term: NATURAL,
  reached: z.string().transform(text => toByteString(Buffer.from(text, 'base64'))),
  base: z.enum(['state', 'destination']),
});

/** One character per byte. */
const PREFIX = z.string().transform(text => text as ByteString);

const SELECTION = z
  .object({
    prefixes: z.array(PREFIX),
    exclude_prefixes: z.array(PREFIX),
    dest_prefix: PREFIX.optional(),
  })
  .transform(
    (fields): KeySelection => ({
      prefixes: fields.prefixes,
      excludePrefixes: fields.exclude_prefixes,
      destPrefix: fields.dest_prefix,
    }),
  );

const OUTAGE = z
  .object({ caught_up_ms: NATURAL, source_rate: z.number().positive(), bump_limit: NATURAL })
  .transform(
    (fields): RecordedOutage => ({
      caughtUpMs: fields.caught_up_ms,
      sourceRate: fields.source_rate,
      bumpLimit: fields.bump_limit,
    }),
  );

const PROMOTION_RECORD = z
  .object({
    at_ms: NATURAL,
    complete: z.boolean(),
    highest_revision: NATURAL,
    open_ms: NATURAL.optional(),
    open_revision: lenient(NATURAL),
    witness: lenient(HEX_ID),
    keys: lenient(SELECTION),
    bump_to: NATURAL.optional(),
    outage: lenient(OUTAGE),
    keeps_history: z.boolean().optional(),
    lease_grace: NATURAL,
    lease_grace_prefixes: z.array(z.string()).optional(),
    lease_limit: NATURAL.optional(),
    leases_settled: z.boolean(),
  })
  .transform(
    (fields): PromotionRecordFields => ({
      atMs: fields.at_ms,
      isComplete: fields.complete,
      highestRevision: fields.highest_revision,
      openMs: fields.open_ms,
      openRevision: fields.open_revision,
      stopwatchLease: fields.witness,
      keys: fields.keys,
      bumpTo: fields.bump_to,
      outage: fields.outage,
      keepsHistory: fields.keeps_history,
      leaseGrace: fields.lease_grace,
      leaseGracePrefixes: fields.lease_grace_prefixes,
      leaseLimit: fields.lease_limit,
      areLeasesSettled: fields.leases_settled,
    }),
  );

const COMMON_FIELDS = z.object({
  cluster_id: HEX_ID,
  source: z.enum(SOURCE_KINDS).optional(),
  index: NATURAL,
  term: NATURAL,
  revision: NATURAL,
  writer: z.string(),
  parts_done: NATURAL.nullish(),
  known: KNOWN.optional(),
  known_revision: KNOWN.optional(),
  changing_auth: FLAG,
  seeding: SEEDING.optional(),
  filter: lenient(z.string()),
  skips_auth: FLAG,
  prefix: lenient(PREFIX),
  keeps_foreign: FLAG,
  other_writers: FLAG,
  other_tenants: FLAG,
  lease_series: lenient(validItems(HEX_ID)),
  primary_epoch: lenient(NATURAL),
  indirect: FLAG,
  backlog: FLAG,
  watches: lenient(NATURAL),
  saved_crc: lenient(NATURAL),
  follows_failback: FLAG,
  serves_other_pairs: FLAG,
  source_endpoints: lenient(z.array(z.string())),
  audited: lenient(
    z.tuple([NATURAL, NATURAL]).transform(([revision, version]) => ({ revision, version })),
  ),
  history: NATURAL.optional(),
  diverged: lenient(z.string()),
  doubt: lenient(z.string()),
  differing_members: lenient(z.object({ damaged: MEMBER_IDS, behind: MEMBER_IDS })),
  successor: lenient(HEX_ID),
  seat: lenient(HEX_ID),
  upstream: lenient(
    z
      .array(z.unknown())
      .transform(ids => ids.slice(0, MAX_UPSTREAM))
      .pipe(validItems(HEX_ID)),
  ),
});

const STORED = z.discriminatedUnion('format', [
  COMMON_FIELDS.extend({
    format: z.literal([FORMAT_VERSION, HISTORIES_FORMAT_VERSION, SOURCE_KIND_FORMAT_VERSION]),
  }),
  COMMON_FIELDS.extend({
    format: z.literal(FAILBACK_FORMAT_VERSION),
    saved_revision: NATURAL,
    seeding: SEEDING,
  }),
  // `promoted` is required in this format, so that replication cannot continue from a checkpoint
  // that lacks it.
  COMMON_FIELDS.extend({
    format: z.literal(PROMOTED_FORMAT_VERSION),
    promoted: PROMOTION_RECORD.transform(
      (progress): PromotionRecord => ({ ...progress, kind: 'promoted' }),
    ),
  }),
  COMMON_FIELDS.extend({
    format: z.literal(REHEARSAL_FORMAT_VERSION),
    promoted: PROMOTION_RECORD.transform(
      (progress): PromotionRecord => ({ ...progress, kind: 'rehearsing' }),
    ),
  }),
]);

/** Throws DEST_CHECKPOINT_FORMAT if the value is malformed or has an unknown format. */
export function decodeCheckpoint(bytes: Uint8Array): Checkpoint {
  const fields = parseStored(bytes);
  return {
    clusterId: fields.cluster_id,
    source: fields.source === 'raft' ? undefined : fields.source,
    index: fields.index,
    term: fields.term,
    revision: fields.revision,
    writer: fields.writer,
    partsDone: fields.parts_done ?? 0,
    known: fields[knownField(fields)],
    isChangingAuth: fields.changing_auth,
    stage: decodeStage(fields),
    policy: {
      filter: fields.filter,
      prefix: fields.prefix,
      skipsAuth: fields.skips_auth ?? false,
      keepsForeign: fields.keeps_foreign ?? false,
      history: fields.history,
      followsFailback: fields.follows_failback ?? false,
      servesOtherPairs: fields.serves_other_pairs ?? false,
      sourceEndpoints: fields.source_endpoints,
    },
    audited: fields.audited,
    hasOtherWriters: fields.other_writers,
    hasOtherTenants: fields.other_tenants,
    leaseSeries: fields.lease_series,
    primaryEpoch: fields.primary_epoch,
    isIndirect: fields.indirect,
    watches: fields.watches,
    diverged: fields.diverged,
    doubt: fields.doubt,
    differingMembers: fields.differing_members,
    successor: fields.successor,
    learnerId: fields.seat,
    hasBacklog: fields.backlog,
    upstream: fields.upstream,
  };
}

function decodeStage(fields: z.output<typeof STORED>): Stage {
  const seeding: Seeding | undefined = fields.seeding && {
    kind: 'seeding',
    progress: fields.seeding,
    savedRevision: fields.format === FAILBACK_FORMAT_VERSION ? fields.saved_revision : undefined,
    savedCrc: fields.saved_crc,
  };
  if ('promoted' in fields) return { ...fields.promoted, interrupted: seeding };
  return seeding ?? REPLICATING;
}

function parseStored(bytes: Uint8Array): z.output<typeof STORED> {
  let json: { readonly format?: unknown; readonly source?: unknown } | null;
  try {
    json = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch (cause) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FORMAT',
      'the checkpoint is not valid JSON',
      {},
      { cause },
    );
  }
  const result = STORED.safeParse(json);
  if (result.success) return result.data;
  const field = result.error.issues[0]?.path.join('.') || 'format';
  let problem = `has a missing or invalid ${field}`;
  // A newer release may have written these two fields, so the message includes their values.
  if (field === 'format' && typeof json?.format === 'number')
    problem = `has an unsupported format: ${json.format}`;
  if (json?.format === STANDBY_ONLY_FORMAT_VERSION)
    problem = 'records an unfinished `promote --standby-only`: let it finish, or run it again';
  if (field === 'source')
    problem = `is for an unsupported kind of source: ${JSON.stringify(json?.source)}`;
  throw new SyncerError('DEST_CHECKPOINT_FORMAT', `the checkpoint ${problem}`);
}

/** Reads the checkpoint linearizably. Throws DEST_CHECKPOINT_FORMAT if it cannot be decoded. */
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
 * Reads all checkpoints under a prefix. Skips values that cannot be decoded; see
 * tryDecodeCheckpoint.
 */
export async function readCheckpoints(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
): Promise<readonly ExistingCheckpoint[]> {
  const { kvs } = await readOwnKeys(client, prefix, isCheckpointName);
  return kvs.flatMap(({ key, value, version }) => {
    const checkpoint = tryDecodeCheckpoint(value ?? EMPTY_BYTES);
    if (checkpoint === undefined) return [];
    const isAtItsKey =
      toByteString(key ?? EMPTY_BYTES) === checkpointKey(prefix, checkpoint.clusterId);
    return isAtItsKey ? [{ checkpoint, version: toNumber(version) }] : [];
  });
}

/**
 * Returns undefined if the value cannot be decoded. It may have been put manually to block an
 * etcd-syncer, come from a newer release, or not be a checkpoint at all.
 */
export function tryDecodeCheckpoint(value: Uint8Array): Checkpoint | undefined {
  try {
    return decodeCheckpoint(value);
  } catch {
    return undefined;
  }
}
