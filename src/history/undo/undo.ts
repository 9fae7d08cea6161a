import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import { startTask } from '../../base/tasks.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient, WriterSource } from '../../etcd/client/etcd-client.ts';
import {
  isEtcdError,
  isRequestTooLarge,
  isResponseTooLarge,
  unlessEtcdError,
} from '../../etcd/client/grpc-errors.ts';
import { toBigInt, toId, toNumber } from '../../etcd/client/int64.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { writeDeleteOp, writeModCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import { isDerived, isEvent, metadataOf } from '../kubernetes.ts';
import type { Workspace } from '../replay/workspace.ts';
import {
  type Action,
  decide,
  isWrite,
  type KeyAction,
  type LiveRecord,
  type Overrides,
} from './decide.ts';
import { LiveObjects } from './live-objects.ts';
import { namespacesLast, ownersFirst } from './order.ts';
import { skipDependents } from './parents.ts';
import type { PlannedKey, UndoPlan } from './plan.ts';
import { skipUnreadableForms } from './readable-forms.ts';

/** etcd's default --max-txn-ops. */
const BATCH_KEYS = 128;
/** A third of etcd's default --max-request-bytes. */
const BATCH_BYTES = 512 * 1024;
const READS_IN_FLIGHT = 4;
const LEASES_IN_FLIGHT = 32;
/** Long enough for an election. */
const RETRY_MS = 15_000;
/** Kubernetes' controllers react to an object within this time. */
const OBSERVE_MS = 10_000;
const LEASE_ENDED = 'requested lease not found';

type Batch = readonly KeyAction[];
type Live = (LiveRecord & { readonly createRevision: number }) | undefined;

/** Says whether a key with a lease is a lock or a leader key; undefined if that is unknown. */
export type LockTest = (key: ByteString, lease: bigint, value: Uint8Array) => boolean | undefined;

interface UndoOptions {
  /** Must refuse responses from any other cluster than the intended one. */
  readonly client: EtcdClient;
  readonly plan: UndoPlan;
  readonly overrides: Overrides;
  readonly isLock: LockTest;
  /** True if the plan's values may be of any age. */
  readonly isFromBackup?: boolean;
  /** A cluster below this revision has been restored or rebuilt, which keeps its ID. */
  readonly minRevision: number;
  readonly workspace: Workspace;
  readonly logger: Logger;
}

/** Compares a plan with the live cluster, and carries it out. */
export class Undo {
  /** The leases of keys to write that no longer exist, and have not been granted again. */
  readonly endedLeases = new Set<bigint>();
  /** The Kubernetes objects to restore whose owners may be gone. */
  withUnknownOwners: readonly KeyAction[] = [];
  /** The keys to restore that have a lease, and of which it is unknown whether they are locks. */
  readonly possibleLocks = new Set<ByteString>();
  /** The cluster's revision at the last read. */
  revision = 0;
  readonly #options: UndoOptions;
  readonly #objects: LiveObjects;

  constructor(options: UndoOptions) {
    this.#options = options;
    this.#objects = new LiveObjects(options.client, attempt => this.#retry(attempt));
  }

  /** Decides what to do with each key. Writes nothing. */
  async check(): Promise<KeyAction[]> {
    const { plan, overrides, isFromBackup = false } = this.#options;
    const actions = ownersFirst(plan.keys).map(
      (planned): KeyAction => ({
        planned,
        action: 'changed',
        modRevision: 0,
        overwrites: false,
        reason: undefined,
        refusal: undefined,
      }),
    );
    using task = startTask('reading the current values', 'keys', actions.length);
    const checkBatch = async (batch: Batch): Promise<void> => {
      for (const [each, live] of await this.#retry(() => this.#read(batch))) {
        const guarded = decide(each.planned, live, plan, { ...overrides, overwriteChanged: false });
        each.overwrites = guarded === 'changed' && overrides.overwriteChanged === true;
        each.action = each.overwrites ? decide(each.planned, live, plan, overrides) : guarded;
        if (each.action === each.planned.obstacle?.action)
          each.reason = each.planned.obstacle.reason;
        if (each.action === 'changed') each.reason = each.planned.conflict;
        each.modRevision = live?.modRevision ?? 0;
        if (isWrite(each.action)) this.#checkLock(each, live);
      }
    };
    await inParallel([...batchesOf(actions, () => false)], READS_IN_FLIGHT, async batch => {
      await isolatingRefusals(batch, checkBatch);
      task.advance(batch.length);
    });
    await this.#skipExpiredEvents(actions);
    if (overrides.allowUnusedKeys !== true)
      await skipUnreadableForms(actions, { cluster: this.#objects, plan, isFromBackup });
    this.withUnknownOwners = await skipDependents(actions, this.#objects);
    await this.#checkLeases(actions.filter(({ action }) => isWrite(action)));
    return actions;
  }

  /** Makes the writes, and updates and returns the actions that have changed since `check`. */
  async apply(permit: WriterSource, actions: readonly KeyAction[]): Promise<KeyAction[]> {
    const writes = namespacesLast(actions.filter(({ action }) => isWrite(action)));
    await this.#writeAll(permit.writer(this.#options.client), writes);
    await this.#observeObjects(writes);
    return writes.filter(({ action }) => !isWrite(action));
  }

  /** A holder that has released its lock meanwhile keeps renewing the lease, so the lock would never expire. */
  #checkLock(each: KeyAction, live: Live): void {
    const { plan, isLock } = this.#options;
    const { key, before, isKubernetes } = each.planned;
    if (isKubernetes) return;
    const answers = [
      before?.lease ? isLock(key, before.lease, plan.oldValue(before)) : false,
      live?.lease ? isLock(key, live.lease, live.value) : false,
    ];
    if (answers.includes(true)) each.action = 'lock';
    else if (each.action === 'restore' && answers.includes(undefined)) this.possibleLocks.add(key);
  }

  /** Finds the objects that controllers delete again. Those with a lease, such as events, expire anyway. */
  async #observeObjects(writes: Batch): Promise<void> {
    const objects: KeyAction[] = [];
    for (const each of writes) {
      const { key, before, isKubernetes } = each.planned;
      const isObject = isKubernetes && isWrite(each.action) && before?.lease === 0n;
      if (isObject && (await this.#objects.mayBeServed(key))) objects.push(each);
    }
    if (objects.length === 0) return;
    using _ = startTask('checking that Kubernetes keeps the objects');
    await pause(OBSERVE_MS, this.#options.workspace.signal);
    const checkBatch = async (batch: Batch): Promise<void> => {
      for (const [each, live] of await this.#retry(() => this.#read(batch))) {
        each.reason = describeLoss(each, live);
        if (each.reason !== undefined) each.action = 'deleted-again';
      }
    };
    await inParallel([...batchesOf(objects, () => false)], READS_IN_FLIGHT, batch =>
      isolatingRefusals(batch, checkBatch),
    );
  }

  async #writeAll(writer: ClusterWriter, writes: Batch): Promise<void> {
    using task = startTask('undoing the writes', 'keys', writes.length);
    try {
      // Kubernetes' watch cache assumes one object per revision.
      for (const batch of batchesOf(writes, ({ isKubernetes }) => isKubernetes)) {
        await this.#grantLeases(writer, batch);
        await isolatingRefusals(batch, part => this.#writeWithRetries(writer, part));
        task.advance(batch.length);
      }
    } catch (cause) {
      const { code, message } = toSyncerError(cause);
      const key = quote(writes[task.done]?.planned.key ?? '');
      const text = `${message}\nThe undo stopped at ${key}, after ${formatCount(task.done)} of ${formatCountOf(writes.length, 'key')}. Repeating the command is safe, and continues there.`;
      throw new SyncerError(code, text, {}, { cause });
    }
  }

  /** An expired Event would be gone anyway, whatever else speaks against writing it. */
  async #skipExpiredEvents(actions: Batch): Promise<void> {
    const { endedLeases: choice } = this.#options.overrides;
    // An Event comes back only with a TTL, since nothing would ever delete one without a lease.
    if (choice !== undefined && choice !== 'detach') return;
    const events = actions.filter(
      ({ planned, action, modRevision }) =>
        isEventKey(planned) && action !== 'refused' && (modRevision === 0 || isWrite(action)),
    );
    const ended = await this.#findEndedLeases(events);
    for (const each of events) if (ended.has(leaseOf(each))) each.action = 'expired';
  }

  async #findEndedLeases(actions: Batch): Promise<Set<bigint>> {
    const leases = new Set(actions.map(leaseOf).filter(lease => lease !== 0n));
    const ended = new Set<bigint>();
    await inParallel([...leases], LEASES_IN_FLIGHT, async lease => {
      const { granted } = await this.#retry(() => leaseTimes(this.#options.client, lease));
      if (granted <= 0) ended.add(lease);
    });
    return ended;
  }

  async #checkLeases(writes: Batch): Promise<void> {
    const { plan, overrides } = this.#options;
    for (const lease of await this.#findEndedLeases(writes)) this.endedLeases.add(lease);
    if (overrides.endedLeases === undefined)
      for (const each of writes)
        if (this.endedLeases.has(leaseOf(each))) each.action = skipAfterLease(each);
    const lacksTtl = [...this.endedLeases].some(lease => !plan.leaseTtls.has(lease));
    if (overrides.endedLeases !== 'regrant' || !lacksTtl) return;
    const text = 'etcd does not keep the TTL of an ended lease: give one, as in --ended-leases=5m';
    throw new SyncerError('CONFIG_INVALID', text);
  }

  /** A lease is granted just before its first key, so that little of its TTL is used up. */
  async #grantLeases(writer: ClusterWriter, batch: Batch): Promise<void> {
    const { plan, overrides } = this.#options;
    const { endedLeases: choice } = overrides;
    if (choice === undefined || choice === 'detach') return;
    const leases = batch.map(leaseOf).filter(lease => this.endedLeases.delete(lease));
    await inParallel(leases, LEASES_IN_FLIGHT, async lease => {
      const ttl = choice === 'regrant' ? (plan.leaseTtls.get(lease) ?? 0) : choice;
      const granting = this.#retry(() => writer.leaseGrant(lease, ttl));
      await unlessEtcdError('lease already exists', granting);
    });
  }

  /** Writes the keys that are still as `check` found them. */
  async #writeWithRetries(writer: ClusterWriter, batch: Batch): Promise<void> {
    let pending = batch;
    let attempts = 0;
    await this.#retry(async () => {
      attempts += 1;
      // A failed write may have been applied. The read also checks the next endpoint's cluster.
      if (attempts > 1) pending = await this.#dropChanged(pending, true);
      while (pending.length > 0 && !(await this.#write(writer, pending)))
        pending = await this.#dropChanged(pending, attempts > 1);
    });
  }

  async #dropChanged(batch: Batch, mayHaveWritten: boolean): Promise<Batch> {
    const { plan, overrides } = this.#options;
    return (await this.#read(batch)).flatMap(([each, live]) => {
      if ((live?.modRevision ?? 0) === each.modRevision) return each;
      const isRecreated =
        each.action === 'restore' && live !== undefined && isDerived(each.planned.key);
      if (!isRecreated && decide(each.planned, live, plan, overrides) !== 'undone')
        each.action = 'changed';
      else if (!mayHaveWritten) each.action = 'undone';
      each.modRevision = live?.modRevision ?? 0;
      return [];
    });
  }

  async #write(writer: ClusterWriter, batch: Batch): Promise<boolean> {
    const { plan } = this.#options;
    const request = new Writer();
    for (const { planned, modRevision } of batch)
      writeModCompare(request, planned.key, modRevision);
    for (const { key, before } of batch.map(({ planned }) => planned)) {
      const lease = before === undefined || this.endedLeases.has(before.lease) ? 0n : before.lease;
      if (before === undefined) writeDeleteOp(request, key, '' as ByteString);
      else writePutOp(request, key, plan.oldValue(before), lease);
    }
    const { succeeded, header } = await writer.txn(request.take());
    if (succeeded) for (const each of batch) each.modRevision = toNumber(header?.revision);
    return succeeded;
  }

  /** One range for each key, since a wider one may hold gigabytes, or keys that the user may not read. */
  async #read(batch: Batch): Promise<(readonly [KeyAction, Live])[]> {
    const { client, minRevision } = this.#options;
    const { header, responses } = await client.readKeys(batch.map(({ planned }) => planned.key));
    const revision = toNumber(header?.revision);
    this.revision = revision;
    if (revision < minRevision) {
      const text = `cluster ${toId(header?.cluster_id).toString(16)} is only at revision ${revision}, so it cannot have written revision ${minRevision}`;
      throw new SyncerError('HISTORY_OTHER_CLUSTER', text);
    }
    if (responses.length !== batch.length)
      throw new SyncerError('SOURCE_REFUSED', `${client.endpoint} has not answered every read`);
    return batch.map((each, i) => {
      const [kv] = responses[i]?.response_range?.kvs ?? [];
      const live = kv && {
        createRevision: toNumber(kv.create_revision),
        modRevision: toNumber(kv.mod_revision),
        lease: toBigInt(kv.lease),
        value: kv.value ?? EMPTY_BYTES,
      };
      return [each, live];
    });
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const { logger, workspace } = this.#options;
    const deadlineMs = performance.now() + RETRY_MS;
    return retry(attempt, {
      logger,
      signal: workspace.signal,
      what: 'reach the cluster',
      maxDelayMs: 1_000,
      isPermanent: error =>
        error.code !== 'SOURCE_UNREACHABLE' || isRefusal(error) || performance.now() > deadlineMs,
    });
  }
}

function leaseOf({ planned }: KeyAction): bigint {
  return planned.before?.lease ?? 0n;
}

function isEventKey({ key, isKubernetes }: PlannedKey): boolean {
  return isKubernetes && isEvent(key);
}

/** Returns the action for a key that is not written, because its lease has ended. */
function skipAfterLease({ planned }: KeyAction): Action {
  return isEventKey(planned) ? 'expired' : 'lease-ended';
}

/** Returns undefined if the object that the undo has written is still there. */
function describeLoss({ planned, modRevision }: KeyAction, live: Live): string | undefined {
  if (live === undefined) return 'it is gone';
  if (live.createRevision > modRevision && !isDerived(planned.key))
    return 'a new object has replaced it';
  return metadataOf(planned.key, live.value)?.isTerminating ? 'it is terminating' : undefined;
}

/** Groups keys into transactions, in order. */
function* batchesOf(actions: Batch, isAlone: (planned: PlannedKey) => boolean): Generator<Batch> {
  let batch: KeyAction[] = [];
  let bytes = 0;
  for (const each of actions) {
    const { key, before, after } = each.planned;
    const size = 2 * key.length + Math.max(before?.length ?? 0, after?.length ?? 0);
    const weight = isAlone(each.planned) ? Number.POSITIVE_INFINITY : size;
    if (batch.length === BATCH_KEYS || (batch.length > 0 && bytes + weight > BATCH_BYTES)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(each);
    bytes += weight;
  }
  if (batch.length > 0) yield batch;
}

/** Halves a batch that the cluster refuses, until the refusal concerns a single key. */
async function isolatingRefusals(
  batch: Batch,
  work: (part: Batch) => Promise<void>,
): Promise<void> {
  try {
    await work(batch);
  } catch (error) {
    const [only, another] = batch;
    if (only === undefined || !isRefusal(error)) throw error;
    if (another !== undefined) {
      const middle = batch.length >> 1;
      await isolatingRefusals(batch.slice(0, middle), work);
      await isolatingRefusals(batch.slice(middle), work);
    } else if (isEtcdError(error, LEASE_ENDED)) only.action = skipAfterLease(only);
    else [only.action, only.refusal] = ['refused', toSyncerError(error)];
  }
}

/** True if the error may be due to some of a request's keys, or to their number. */
function isRefusal(error: unknown): boolean {
  return (
    isRequestTooLarge(error) ||
    isResponseTooLarge(error) ||
    ['permission denied', LEASE_ENDED].some(text => isEtcdError(error, text))
  );
}
