import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { chunksOf, type RepairStep } from '../../check/repair-plan.ts';
import {
  MAX_REPAIRS,
  REPAIR_PATH,
  type RepairBody,
  type RepairResponse,
} from '../../check/repair-request.ts';
import { post, type RunningSyncer } from '../../server/admin-client.ts';
import type { ActiveInstance } from '../service/active-instance.ts';

/*
 * Applies the plan of `check --repair --yes`. The command does not write to the destination itself:
 * it sends the names of the differing keys, leases, users and roles to the running etcd-syncer,
 * which rewrites them from its own copy of the source's data. Under --ha that must be the active
 * instance, which /status calls `writer`.
 */

/**
 * Limits for one repair request, which blocks replication while it runs. `slow` limits the steps
 * for leases, users and roles. A request full of them could exceed TIMEOUT_MS on a slow link or disk.
 */
const LIMITS = { steps: MAX_REPAIRS, slow: 10, bytes: 1024 * 1024 } as const;
/**
 * Timeout for a repair request. It is long because the running etcd-syncer waits if the destination
 * is unreachable.
 */
const TIMEOUT_MS = 60_000;
const WRITE_COUNTS = [
  'puts',
  'deletes',
  'leases_granted',
  'leases_renewed',
  'leases_revoked',
  'auth',
] as const;
const COUNTS = [...WRITE_COUNTS, 'right', 'kept'] as const;

/** The service may find every step of a plan unnecessary, or leave it to another writer. */
export function hasRepaired(done: RepairResponse | undefined): boolean {
  return done !== undefined && WRITE_COUNTS.some(name => done[name] > 0);
}

/**
 * Sends an empty repair request, to fail before the comparison if no running etcd-syncer would
 * accept the real one. Throws STATUS_UNREACHABLE, REPAIR_NOT_NOW, HTTP_FORBIDDEN or
 * HTTP_UNAUTHORISED.
 */
export async function requireRepairAccess(running: ActiveInstance): Promise<void> {
  const { ha, source } = await running.findActive();
  if (ha !== undefined && ha.role !== 'writer') {
    const active =
      ha.writer === undefined
        ? 'no instance is active'
        : `the active one is ${ha.writer.name} at ${ha.writer.url}`;
    throw new SyncerError('REPAIR_NOT_NOW', `${running.url} is not the active instance; ${active}`);
  }
  await sendRepair(running, {
    cluster_id: source.cluster_id,
    keys: [],
    leases: [],
    users: [],
    roles: [],
  });
}

/** Sends the plan to the running etcd-syncer in chunks, and returns the summed results. */
export async function applyRepair(
  running: RunningSyncer,
  clusterId: bigint,
  plan: readonly RepairStep[],
  { logger, signal }: { readonly logger: Logger; readonly signal: AbortSignal },
): Promise<RepairResponse> {
  let sum: RepairResponse | undefined;
  for (const chunk of chunksOf(plan, LIMITS)) {
    signal.throwIfAborted();
    const answer = await sendRepair(running, {
      cluster_id: clusterId.toString(16),
      keys: chunk.keys.map(base64),
      leases: chunk.leases,
      users: chunk.users.map(base64),
      roles: chunk.roles.map(base64),
      continues: sum !== undefined,
    });
    sum = sum === undefined ? answer : addResults(sum, answer);
    logger.info({ ...sum }, 'repairing');
  }
  if (sum === undefined) throw new SyncerError('INTERNAL', 'the repair plan is empty');
  return sum;
}

async function sendRepair(running: RunningSyncer, body: RepairBody): Promise<RepairResponse> {
  return await post(running, { path: REPAIR_PATH, body, timeoutMs: TIMEOUT_MS });
}

function addResults(a: RepairResponse, b: RepairResponse): RepairResponse {
  const sums = COUNTS.map(name => [name, a[name] + b[name]]);
  return { ...Object.fromEntries(sums), saved: b.saved ?? a.saved };
}

function base64(bytes: ByteString): string {
  return Buffer.from(bytes, 'latin1').toString('base64');
}
