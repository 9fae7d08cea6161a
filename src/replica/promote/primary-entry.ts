import { hasKubernetesKeys, KUBERNETES_KEYS } from '../../client-apps/kubernetes.ts';
import { errorText, Timeout } from '../../base/errors/errors.ts';
import { closedFor } from '../../clusters/primary/closed.ts';
import { readHighestEpoch } from '../../clusters/primary/highest-epoch.ts';
import {
  type ClosedReason,
  encodePrimaryRecord,
  nextEpoch,
  type PrimaryRecord,
  primaryKey,
  type Roles,
} from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { closedRecordIssue } from '../../promotion/issues.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { FAILURE, writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { clientsFile } from '../../server/restarts/client-watch.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';

/*
 * A promotion may have nothing but the standby's peer ports. It therefore writes the primary record
 * as a raft entry, just before it lets the real members lead, and does not depend on reading it.
 */

/** Short, because a firewall may drop the connections. A member that is reached gets its usual time. */
const CONNECT_TIMEOUT_MS = 1_000;

/** What could give clients a wrong result at the promoted standby. */
export interface Hazards {
  /** True if clients may keep revisions or watches of the source, which Kubernetes cannot bear. */
  readonly mayMislead: boolean;
  /** undefined if that is not known. The members then look for Kubernetes' keys themselves. */
  readonly isKubernetes: boolean | undefined;
  /** True if the standby is below a revision that the source is known to have reached. */
  readonly isBelowSource?: boolean;
}

/** Returns why the record is closed, as far as that is known before the members apply it. */
export function closedReasonsOf(hazards: Hazards): readonly ClosedReason[] {
  if (hazards.mayMislead && hazards.isKubernetes) return ['kubernetes'];
  return hazards.isBelowSource ? ['revisions'] : [];
}

/** Encodes the transaction that stores a promotion's record. */
export function encodePrimaryTxn(
  checkpointPrefix: string,
  record: Omit<PrimaryRecord, 'isOpen' | 'closedFor'>,
  hazards: Hazards,
): Uint8Array {
  const key = primaryKey(checkpointPrefix, record);
  const encode = (reasons: readonly ClosedReason[]): Uint8Array =>
    encodePrimaryRecord({ ...record, ...closedFor(reasons) });
  const txn = new Writer();
  // For a standby that cannot be read. To compare a whole prefix, etcd would load all its values.
  if (hazards.mayMislead) for (const each of KUBERNETES_KEYS) writeVersionCompare(txn, each, 0);
  writePutOp(txn, key, encode(closedReasonsOf(hazards)), 0n);
  if (hazards.mayMislead) writePutOp(txn, key, encode(['kubernetes']), 0n, FAILURE);
  return txn.finish();
}

/**
 * Waits for as long as a member is searching. If none can be read, the service's last survey decides.
 * Returns undefined without one, which leaves the decision to `KUBERNETES_KEYS`. Rejects only if the
 * signal is aborted.
 */
export async function detectKubernetes(
  context: Context,
  options: ClientPortsOptions,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const read = (client: EtcdClient): Promise<boolean> => {
    client.requiresLeader = false;
    return hasKubernetesKeys(client, keyFilterOf(context.config), { serializable: true });
  };
  context.logger.info("searching the standby for Kubernetes' keys");
  try {
    return await readAtAnyMember(context, options, read, signal);
  } catch (error) {
    signal.throwIfAborted();
    context.logger.warn({ reason: errorText(error) }, "could not search for Kubernetes' keys");
    return await recallKubernetes(context);
  }
}

/**
 * Like `detectKubernetes`, for members that have lost their leader or its source. They would let a
 * login time out, so none is attempted.
 */
export async function detectKubernetesOffline(
  context: Context,
  options: ClientPortsOptions,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const { sourceUser, destUser } = context.config;
  if ((sourceUser ?? destUser) === undefined)
    return await detectKubernetes(context, options, signal);
  return await recallKubernetes(context);
}

async function recallKubernetes(context: Context): Promise<boolean | undefined> {
  const clients = (await clientsFile(context).load())?.clients;
  return clients?.isKubernetes || (clients?.isPartial === false ? false : undefined);
}

/** Returns an epoch above that of the standby's record, if it can be read. Needs no leader, and never rejects. */
export async function nextStandbyEpoch(
  context: Context,
  options: ClientPortsOptions,
  roles: Roles,
): Promise<number> {
  const stored = await readStandbyRecord(context, options, roles, { serializable: true });
  return nextEpoch(Date.now(), stored?.epoch, await readHighestEpoch(context));
}

/** Returns undefined if the standby has no record, or it cannot be read. */
async function readStandbyRecord(
  context: Context,
  options: ClientPortsOptions,
  roles: Roles,
  { serializable = false } = {},
): Promise<PrimaryRecord | undefined> {
  const { config, logger } = context;
  const unreached = new AbortController();
  const timer = setTimeout(
    () => unreached.abort(new Timeout(CONNECT_TIMEOUT_MS)),
    CONNECT_TIMEOUT_MS,
  );
  const read = (client: EtcdClient): Promise<PrimaryRecord | undefined> => {
    clearTimeout(timer);
    client.requiresLeader = !serializable;
    return new PrimaryStore(client, config.checkpointPrefix, roles).read({ serializable });
  };
  try {
    return await readAtAnyMember(context, options, read, unreached.signal);
  } catch (error) {
    logger.info({ reason: errorText(error) }, 'could not read the primary record');
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Returns the warning for a promoted standby whose members may have closed the record.
 *
 * @param hazards for a record that cannot be read in time
 */
export async function warnIfClosed(
  context: Context,
  options: ClientPortsOptions,
  roles: Roles,
  hazards: Hazards,
): Promise<readonly PromotionIssue[]> {
  const record = await readStandbyRecord(context, options, roles);
  if (record !== undefined) return record.isOpen ? [] : [closedRecordIssue(record)];
  const reasons = closedReasonsOf(hazards);
  if (reasons.length > 0) return [closedRecordIssue({ ...roles, closedFor: reasons })];
  return hazards.isKubernetes === undefined ? [closedRecordIssue(roles, false)] : [];
}
