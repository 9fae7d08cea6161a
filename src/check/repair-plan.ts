import type { ByteString } from '../base/model/bytes.ts';
import type { Difference, DifferenceKind } from './types.ts';

/** The actions that repair a difference. */
export const REPAIR_ACTIONS = [
  'put',
  'delete',
  'grant lease',
  'renew lease',
  'revoke lease',
  'change user',
  'change role',
] as const;
type RepairAction = (typeof REPAIR_ACTIONS)[number];

/**
 * The action for each kind of difference. Every kind has one at present; undefined is for a kind
 * that writing to the destination cannot repair.
 */
const ACTION_OF: Readonly<Record<DifferenceKind, RepairAction | undefined>> = {
  'key-missing': 'put',
  'key-extra': 'delete',
  value: 'put',
  // The key is attached to a different lease in the two clusters.
  binding: 'put',
  'lease-missing': 'grant lease',
  'lease-extra': 'revoke lease',
  'lease-ttl': 'renew lease',
  'user-missing': 'change user',
  'user-role': 'change user',
  'role-missing': 'change role',
  permission: 'change role',
  // The same user name and password give different login results in the two clusters. The repair
  // replicates the source's password again.
  login: 'change user',
};

const LEASE = / lease$/;
/**
 * Actions that each take several sequential requests. Keys, in contrast, are written in batches.
 */
const SLOW = / (user|role)$/;
/** Leases share their transactions, but etcd commits its database after each revocation. */
const LEASES_PER_SLOW_STEP = 8;

/** One action of a repair plan. */
export interface RepairStep {
  readonly action: RepairAction;
  /** A destination key, a lease ID in hex, or the name of a user or role. */
  readonly subject: ByteString;
  /** For a user or role, the grants that differ. One step repairs them all. */
  readonly grants?: readonly string[];
}

/**
 * Turns the differences that `check` found into repair steps, without duplicates. Leases come
 * before the keys that need them. The running etcd-syncer carries out the steps: see
 * repair-route.ts.
 */
export function planRepair(found: readonly Difference[]): readonly RepairStep[] {
  const steps = new Map<string, RepairStep>();
  for (const { kind, subject, source, destination } of found) {
    const action = ACTION_OF[kind];
    if (action === undefined) continue;
    const id = `${action} ${subject}`;
    const isGrant = kind === 'permission' || kind === 'user-role';
    const grants = isGrant
      ? [...(steps.get(id)?.grants ?? []), `${source} ${destination}`]
      : steps.get(id)?.grants;
    steps.set(id, { action, subject, ...(grants && { grants }) });
  }
  return [...steps.values()].sort((a, b) => orderOf(a) - orderOf(b));
}

/** The part of a plan that is sent to the running etcd-syncer in one request. */
interface RepairChunk {
  readonly keys: readonly ByteString[];
  readonly leases: readonly ByteString[];
  readonly users: readonly ByteString[];
  readonly roles: readonly ByteString[];
}

/** Limits on the size of one chunk. */
interface ChunkLimits {
  readonly steps: number;
  /** Number of steps for users and roles. A lease counts as a fraction of one. */
  readonly slow: number;
  /** Total size of the subjects. */
  readonly bytes: number;
}

/** Splits a plan into chunks of bounded size, keeping its order. */
export function* chunksOf(
  steps: readonly RepairStep[],
  limits: ChunkLimits,
): Generator<RepairChunk> {
  let chunk: RepairStep[] = [];
  let slow = 0;
  let bytes = 0;
  for (const step of steps) {
    const slowCost = LEASE.test(step.action)
      ? 1 / LEASES_PER_SLOW_STEP
      : Number(SLOW.test(step.action));
    const isFull =
      chunk.length >= limits.steps ||
      slow + slowCost > limits.slow ||
      bytes + step.subject.length > limits.bytes;
    if (chunk.length > 0 && isFull) {
      yield chunkOf(chunk);
      chunk = [];
      slow = 0;
      bytes = 0;
    }
    chunk.push(step);
    slow += slowCost;
    bytes += step.subject.length;
  }
  if (chunk.length > 0) yield chunkOf(chunk);
}

function chunkOf(steps: readonly RepairStep[]): RepairChunk {
  const of = (pattern: RegExp): ByteString[] =>
    steps.filter(({ action }) => pattern.test(action)).map(({ subject }) => subject);
  return {
    keys: of(/^(put|delete)$/),
    leases: of(LEASE),
    users: of(/ user$/),
    roles: of(/ role$/),
  };
}

/**
 * Sort order: lease grants, keys, lease renewals and revocations, roles, and finally users, which
 * need the roles.
 */
function orderOf({ action }: RepairStep): number {
  if (action === 'grant lease') return 0;
  if (action === 'put' || action === 'delete') return 1;
  if (action === 'renew lease' || action === 'revoke lease') return 2;
  return action === 'change role' ? 3 : 4;
}
