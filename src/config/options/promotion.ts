import * as z from 'zod';
import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable, ValuesOf } from '../option.ts';
import { duration, flag, list, text, wholeSeconds } from '../values.ts';

/** Default for --lease-limit: how long restoring lease TTLs may delay clients. */
export const LEASE_LIMIT_SECONDS = 30;
/** Its default if the service settles the leases in the background, and they get no grace. */
export const BACKGROUND_LEASE_LIMIT_SECONDS = 1;
/**
 * Default for --bump-limit: how long raising the revision may delay clients. It keeps a switchover
 * under ten seconds, after which Patroni's leader steps down and Kubernetes controllers exit. Most
 * clients ignore revisions, so they should not wait longer.
 */
export const BUMP_LIMIT_SECONDS = 5;
/**
 * Default for --bump-limit with --bump-revision, which refuses the promotion if raising the
 * revision would take longer.
 */
export const EXPLICIT_BUMP_LIMIT_SECONDS = 60;
export const FENCE_TIMEOUT_SECONDS = 60;
/** Turns a fence off. An empty value is refused, since it may be a script's unset variable. */
export const NO_FENCE = 'none';

const seconds = duration.pipe(wholeSeconds);
const program = text.min(1, `must name a program, or be ${NO_FENCE}`).optional();
const margin = z.coerce
  .string()
  .toLowerCase()
  .regex(/^(true|false|\d{1,15})$/, 'must be a whole number, true or false')
  .transform(value => (value === 'false' ? false : value === 'true' ? 0 : Number(value)));
const COMMON = { commands: ['run', 'promote'], appliesTo: APPLIES.pair } as const;
const SECONDS = { ...COMMON, schema: seconds.optional(), placeholder: '<seconds>' } as const;
const SWITCH = { ...COMMON, schema: flag, default: false } as const;

/** How to promote. An option that a command leaves unset has the value that the service has. */
export const PROMOTION_OPTIONS = {
  leaseGrace: {
    ...SECONDS,
    help: 'extra time that leases get beyond their TTLs, so that clients can reconnect to the standby; a lease that holds a lock gets none (default: 0)',
  },
  leaseGracePrefix: {
    ...COMMON,
    schema: list(text),
    default: [],
    placeholder: '<prefix>',
    help: 'give --lease-grace only to leases that have a key under one of these prefixes at the standby, even if that key is a lock',
  },
  leaseLimit: {
    ...SECONDS,
    help: `maximum time that restoring the leases' original TTLs may delay clients (default: ${LEASE_LIMIT_SECONDS}s, or ${BACKGROUND_LEASE_LIMIT_SECONDS}s with --leases-in-background and no --lease-grace); 0 = keep the raised TTLs`,
    appliesTo: APPLIES.mirror,
  },
  leasesInBackground: {
    ...SWITCH,
    help: 'let `promote` exit as soon as clients can switch, while the running etcd-syncer settles the leases',
  },
  skipCompaction: {
    ...SWITCH,
    help: "promote without compacting, so that watches continue; unless this is a flag of `promote`, a failover that is likely to lose writes, or finds Kubernetes' data, still compacts; otherwise refused for that data",
  },
  keepWatches: {
    ...SWITCH,
    help: "fail over without the snapshot that cancels the standby's open watches; without --skip-compaction, you must then restart its clients",
    appliesTo: ['replica'],
  },
  bumpRevision: {
    ...COMMON,
    schema: margin.optional(),
    placeholder: '[margin]',
    help: "raise the standby's revision above the primary's by this margin, or refuse to promote; if unset or false, it is raised only if that is quick; replica mode takes it only as a flag, with --standby-only",
    appliesTo: APPLIES.mirror,
  },
  bumpLimit: {
    ...SECONDS,
    help: `maximum time that raising the revision or the raft index may delay clients, as estimated before replication ends (default: ${BUMP_LIMIT_SECONDS}s, or ${EXPLICIT_BUMP_LIMIT_SECONDS}s with --bump-revision); 0 = do not raise it`,
    appliesTo: APPLIES.mirror,
  },
  fenceCommand: {
    ...COMMON,
    schema: program,
    placeholder: '<program>',
    help: `program that \`promote\` runs first, without a shell or arguments, to keep clients away from the primary; it must exit with 0; ${NO_FENCE} = do not fence`,
  },
  destFenceCommand: {
    ...COMMON,
    schema: program,
    placeholder: '<program>',
    help: 'takes the place of a stored --fence-command while a switchover or failback has made the destination the primary',
    appliesTo: APPLIES.etcdPair,
  },
  fenceTimeout: {
    ...SECONDS,
    schema: seconds.refine(value => value > 0, 'must be at least 1').optional(),
    help: `time after which the fence command is killed (default: ${FENCE_TIMEOUT_SECONDS}s)`,
  },
} as const satisfies OptionTable;

export type PromotionConfig = ValuesOf<typeof PROMOTION_OPTIONS>;
