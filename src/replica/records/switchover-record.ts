import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { HEX_ID, hexIds, NATURAL } from '../../base/util/stored-json.ts';
import type { SavedData, SwitchoverCheck } from '../../status/switchover-status.ts';
import { AtomicFile } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { formatId } from '../../transport/peer-http.ts';
import { initialCluster } from '../member-lists/standby-cluster.ts';
import { FAILBACK_STEPS } from '../core/steps.ts';
import type { Cut, SwitchoverProgress } from '../core/switchover.ts';
import { STORED_GRACE } from './promotion-facts.ts';
import { MEMBER, SAVED_CHANGES, UNDO_RECORD } from './undo-record.ts';

/** Marks a plan that stands for a lost one, so that its record's count may be too low. */
export const RECOVERED_TERM_LIMIT = 0;

export const NO_SWITCHOVER: SwitchoverRecord = { count: 0 };

const FORMAT = 1;
/** Used only during a rehearsal or an undo, which a reader of format 1 would take for a promotion. */
const FORMAT_WITH_UNDO = 2;

const CLUSTER = z.object({
  clusterId: HEX_ID,
  real: z.array(MEMBER).min(1).readonly(),
  /**
   * The first one leads. The source gets them in the reverse order, and the standby already has
   * them.
   */
  virtual: z.tuple([MEMBER], MEMBER).readonly(),
  /** etcd-syncer's learner: the source loses it, and the standby gets it. */
  learner: MEMBER,
});

export type PlannedCluster = Readonly<z.infer<typeof CLUSTER>>;

const PLAN = z.object({
  source: CLUSTER,
  standby: CLUSTER,
  /** See `neutralResponse` in core/adoption.ts. */
  termLimit: NATURAL,
  /**
   * Why the source may accept credentials that the standby does not. As a standby, it then forwards
   * no writes by default.
   */
  extraAccess: z.string().optional(),
});

/**
 * Everything that a switchover needs to know, so that it can be resumed while neither cluster has a
 * leader. "Source" and "standby" are the clusters' roles before it.
 */
export type SwitchoverPlan = Readonly<z.infer<typeof PLAN>>;

const POSITION = z.object({ index: NATURAL, term: NATURAL });
const PROGRESS: z.ZodType<SwitchoverProgress> = z.union([
  z.object({
    step: z.enum(['adopting', 'fencing', 'rolling-back']),
    voidsClaim: z.literal(true).optional(),
  }),
  z.object({
    step: z.enum(['claiming', 'promoting']),
    cut: z.object({ source: POSITION, standby: POSITION }),
    epoch: NATURAL.optional(),
  }),
]);
const SAVED: z.ZodType<SavedData> = SAVED_CHANGES.extend({
  leases: NATURAL,
  users: NATURAL,
  roles: NATURAL,
  cancels_watches: z.boolean(),
  watches_continue: z.boolean().optional(),
  written_by_both: z
    .object({
      count: NATURAL,
      keys: z.array(z.object({ key: z.string(), key_base64: z.string() })),
    })
    .optional(),
});

const FAILBACK = z.object({
  /** With the clusters in their roles before the promotion. */
  plan: PLAN,
  commonRevision: NATURAL,
  /** Unix time. It names the folder for the saved data. */
  startedMs: NATURAL,
  step: z.enum([...FAILBACK_STEPS, 'rolling-back']),
  saved: SAVED.optional(),
});

/** An unfinished failback (../failback/steps.ts). From `seeding` on, `count` includes it. */
export type PendingFailback = Readonly<z.infer<typeof FAILBACK>>;

const RECORD = z.object({
  /** The number of completed switchovers. If it is odd, the configured roles are reversed. */
  count: NATURAL,
  /** The plan of the last completed switchover. */
  last: PLAN.optional(),
  pending: z.object({ plan: PLAN, progress: PROGRESS }).optional(),
  /** The ID of the last switchover that was rolled back, for the other instances under --ha. */
  rolledBack: HEX_ID.optional(),
  failback: FAILBACK.optional(),
  /** Present from this direction's first rehearsal or undo. */
  undo: UNDO_RECORD.optional(),
  /** The --lease-grace of the promotion before the last failback, which deletes its files. */
  grace: STORED_GRACE.optional(),
});

/** The stored direction of replication, and any unfinished switchover. */
export type SwitchoverRecord = Readonly<z.infer<typeof RECORD>>;

/** Parses the contents of the file, which instances also send to each other. */
export const RECORD_TEXT = z.string().transform((text, context) => {
  try {
    return parseRecord(text);
  } catch (error) {
    context.addIssue(errorText(error));
    return z.NEVER;
  }
});

/** An unreadable record is an error, because a guess could reverse the direction of replication. */
export function switchoverFile(dataDir: DataDir): AtomicFile<SwitchoverRecord> {
  return new AtomicFile(dataDir.switchover, { parse: parseRecord, print: printRecord });
}

/** Identifies a switchover. The IDs of virtual members are random. */
export function idOf({ source }: SwitchoverPlan): bigint {
  return source.virtual[0].id;
}

export function isSamePlan(a: SwitchoverPlan | undefined, b: SwitchoverPlan | undefined): boolean {
  return a !== undefined && b !== undefined && idOf(a) === idOf(b);
}

/** Returns the cut of an unfinished switchover that has passed its point of no return. */
export function cutOf({ pending }: SwitchoverRecord): Cut | undefined {
  return pending !== undefined && 'cut' in pending.progress ? pending.progress.cut : undefined;
}

export function describeCluster({
  clusterId,
  real,
  virtual,
}: PlannedCluster): SwitchoverCheck['source'] {
  return {
    cluster_id: formatId(clusterId),
    members: real.map(({ name }) => name),
    client_urls: real.flatMap(({ clientUrls }) => clientUrls),
    virtual_peer_urls: virtual.flatMap(({ peerUrls }) => peerUrls),
  };
}

/** Describes the cluster that a plan turns into the standby. */
export function describeNextStandby({ source }: SwitchoverPlan): SwitchoverCheck['source'] {
  const initial = initialCluster([...source.real, ...source.virtual]);
  return { ...describeCluster(source), initial_cluster: initial };
}

function parseRecord(text: string): SwitchoverRecord {
  const json: unknown = JSON.parse(text);
  const { format } = z.object({ format: z.unknown() }).parse(json);
  if (format !== FORMAT && format !== FORMAT_WITH_UNDO)
    throw new Error(`this release cannot read its format, ${format}`);
  const record = RECORD.safeParse(json).data;
  if (record === undefined || record.count > 0 !== (record.last !== undefined))
    throw new Error('it does not contain a valid switchover record');
  return record;
}

export function printRecord(record: SwitchoverRecord): string {
  const format = record.undo?.promotion === undefined ? FORMAT : FORMAT_WITH_UNDO;
  return `${JSON.stringify({ format, ...record }, hexIds, 2)}\n`;
}
