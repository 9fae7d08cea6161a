import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import { leaseKeys, leaseTimes } from '../../etcd/client/leases.ts';
import { readKey } from '../../etcd/client/read-key.ts';
import type { KeyContent } from '../../etcd/paging/page-cursor.ts';
import {
  foreignAuth,
  isSessionLease,
  type Ownership,
  ownershipOf,
} from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { authDifference } from '../../ownership/auth-difference.ts';
import { pickAuth, readNamedAuth } from './auth/scoped-changes.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { ConfirmedState, LeaseRecovery } from './leases/lease-recovery.ts';
import { LeaseScope } from './leases/lease-scope.ts';
import { leaseGroups, recreateLeases } from './leases/recreate.ts';
import type { DestinationParts } from './parts.ts';
import { type KeyOp, OpBuffer, opOf, ownedLeases, splitOps } from './planner/key-op.ts';
import type { RepairSave } from './repair-save.ts';
import { liveLeases } from './state-pages.ts';

/** Number of keys or leases read at once. The responses are in memory together. */
const READS_IN_FLIGHT = 16;

/**
 * Names the keys (as at the destination), leases, users and roles that may be wrong. Their correct
 * content comes from the state, never from the caller.
 */
export interface RepairRequest {
  readonly keys: readonly ByteString[];
  readonly leases: readonly bigint[];
  readonly users: readonly ByteString[];
  readonly roles: readonly ByteString[];
  /** True if it continues the plan of the previous request, and so shares its save. */
  readonly continues?: boolean | undefined;
}

/** Counts of the changes that a repair made. */
export interface RepairReport {
  puts: number;
  deletes: number;
  leasesGranted: number;
  /** Leases that were revoked and granted again with the correct TTL. */
  leasesRenewed: number;
  leasesRevoked: number;
  /** Changes to users and roles. */
  auth: number;
  /** Items that needed no change. */
  right: number;
  /**
   * Items that were left alone because etcd-syncer does not replicate them, they may belong to another
   * writer, or their repair would change keys that the request does not name.
   */
  kept: number;
  /** The folder with what the repair has replaced so far. */
  saved?: string | undefined;
}

type KeysByLease = Map<bigint, readonly ByteString[]>;

export interface RepairOptions {
  readonly commits: GuardedCommits;
  readonly recovery: LeaseRecovery;
  /**
   * The source's data as of the last entry that the destination has, which is what it should hold.
   */
  readonly state: ConfirmedState;
  readonly save: Pick<RepairSave, 'addKey' | 'saveAuth' | 'flush' | 'folder'>;
}

/**
 * Repairs the named keys, leases, users and roles at the destination from the state. Replication's
 * position does not change. Only differences are written, so a stale request has no effect. What
 * is replaced is saved first. No other write may be in flight.
 */
export class Repair {
  readonly #destination: DestinationParts;
  readonly #options: RepairOptions;
  readonly #report: RepairReport = {
    puts: 0,
    deletes: 0,
    leasesGranted: 0,
    leasesRenewed: 0,
    leasesRevoked: 0,
    auth: 0,
    right: 0,
    kept: 0,
  };
  readonly #buffer: OpBuffer;

  constructor(parts: DestinationParts, options: RepairOptions) {
    this.#destination = parts;
    this.#options = options;
    this.#buffer = new OpBuffer(parts.limits);
  }

  async run(
    _: Permit<'key-repair'>,
    { keys, leases, users, roles }: RepairRequest,
  ): Promise<RepairReport> {
    if (keys.length + leases.length + users.length + roles.length === 0) return this.#report;
    // Unlike transactions, lease and auth requests cannot be made conditional on the checkpoint
    // key. So first commit an empty transaction, which fails if another process has taken over.
    await this.#commit(new Map());
    // Grant leases before the keys that may need them. Recreate and revoke them afterwards, which
    // requires that their keys are right.
    const groups = [...leaseGroups([...new Set(leases)])];
    const short: (readonly bigint[])[] = [];
    for (const ids of groups) short.push(await this.#grantMissing(ids));
    await this.#repairKeys(keys);
    for (const ids of short) await this.#recreate(ids);
    for (const ids of groups) await this.#revokeUnwanted(ids);
    await this.#repairAuth(users, roles);
    const report = { ...this.#report, saved: this.#options.save.folder };
    this.#destination.logger.warn(report, 'repaired the standby');
    return report;
  }

  /** Returns the leases that exist, but whose TTL is too short. */
  async #grantMissing(ids: readonly bigint[]): Promise<readonly bigint[]> {
    const { leases } = this.#destination;
    const { state, recovery } = this.#options;
    const missing: bigint[] = [];
    const short: bigint[] = [];
    await inParallel(ids, READS_IN_FLIGHT, async id => {
      const ttl = state.getLease(id)?.ttl;
      if (ttl === undefined) return;
      const existing = await this.#fetchTtl(id);
      if (existing !== undefined && leases.isLongEnough(existing, ttl)) this.#report.right += 1;
      else if (!this.#leaseScope.needs(id, state)) this.#report.kept += 1;
      else (existing === undefined ? missing : short).push(id);
    });
    for (const id of missing) await this.#saveKeysOf(id);
    if (missing.length > 0) await recovery.recover(missing);
    this.#report.leasesGranted += missing.length;
    return short;
  }

  /** A lease is restored with all its keys, which a client may have written since it was lost. */
  async #saveKeysOf(id: bigint): Promise<void> {
    const { filter } = this.#destination;
    const { state, save } = this.#options;
    const keys = [...state.scanAttachments(id)].flatMap(key => filter.map(key) ?? []);
    for await (const contents of this.#readKeys(keys)) {
      for (const [key, existing] of contents) this.#save(key, this.#opOf(key), existing);
      await save.flush();
    }
  }

  async #recreate(short: readonly bigint[]): Promise<void> {
    const { commits } = this.#options;
    const owned = await this.#findOwned(short);
    if (owned.size === 0) return;
    await commits.whileIncomplete(async () => {
      await this.#unbind(owned);
      await recreateLeases([...owned.keys()], this.#destination, this.#options);
    });
    this.#report.leasesRenewed += owned.size;
  }

  async #revokeUnwanted(ids: readonly bigint[]): Promise<void> {
    const { leases } = this.#destination;
    const { state, commits } = this.#options;
    const unwanted: bigint[] = [];
    await inParallel(ids, READS_IN_FLIGHT, async id => {
      if (state.getLease(id) !== undefined) return;
      if ((await this.#fetchTtl(id)) === undefined) this.#report.right += 1;
      else if (this.#ownership.leases) unwanted.push(id);
      else this.#report.kept += 1;
    });
    const owned = await this.#findOwned(unwanted);
    await this.#unbind(owned);
    const revokes = new Set(owned.keys());
    await commits.retry('revoke leases', () => leases.revoke(revokes));
    this.#report.leasesRevoked += owned.size;
  }

  /**
   * Returns the leases that may be revoked, with their keys. A lease must stay if some of its keys
   * belong to another writer or have a value that the source lacks, or if they cannot be listed.
   */
  async #findOwned(ids: readonly bigint[]): Promise<KeysByLease> {
    const { client, logger } = this.#destination;
    const { commits, state } = this.#options;
    const owned: KeysByLease = new Map();
    await inParallel(ids, READS_IN_FLIGHT, async id => {
      const keys = await commits.retry('list the keys of a lease', () => leaseKeys(client, id));
      if (keys === undefined)
        logger.warn({ lease: id.toString(16) }, 'kept a lease whose keys cannot be listed');
      else if (this.#leaseScope.ownsKeys(keys, state) && (await this.#haveRightValues(keys)))
        owned.set(id, keys);
    });
    this.#report.kept += ids.length - owned.size;
    return owned;
  }

  async #haveRightValues(keys: readonly ByteString[]): Promise<boolean> {
    for await (const contents of this.#readKeys(keys))
      if (contents.some(([key, existing]) => replacesValue(this.#opOf(key), existing)))
        return false;
    return true;
  }

  /**
   * Detaches keys from their leases by rewriting them from the state. Reads values one at a time,
   * because all of them together may not fit in memory.
   */
  async #unbind(leases: KeysByLease): Promise<void> {
    for (const key of [...leases.values()].flat()) {
      const op = this.#opOf(key);
      await this.#add(key, op.kind === 'put' && leases.has(op.lease) ? { ...op, lease: 0n } : op);
    }
    await this.#flush();
  }

  async #repairKeys(keys: readonly ByteString[]): Promise<void> {
    const writable = keys.filter(key => this.#mayWrite(key));
    this.#report.kept += keys.length - writable.length;
    for await (const contents of this.#readKeys(writable))
      for (const [key, existing] of contents) await this.#repairKey(key, existing);
    await this.#flush();
  }

  async #repairKey(key: ByteString, existing: KeyContent | undefined): Promise<void> {
    const { filter } = this.#destination;
    const { state } = this.#options;
    // In a service registry, the destination's own clients may write the same keys. A key that is
    // bound to one of the source's leases was replicated, and the operation is made conditional on
    // that lease.
    const expectedLease = existing?.lease ?? 0n;
    const isOwned = isSessionLease(expectedLease, filter, state);
    const op = isOwned ? { ...this.#opOf(key), expectedLease } : this.#opOf(key);
    if (isAlreadyApplied(op, existing)) this.#report.right += 1;
    else if (op.kind === 'delete' && !isOwned && !this.#ownership.keys) this.#report.kept += 1;
    else {
      if (op.kind === 'put') this.#report.puts += 1;
      else this.#report.deletes += 1;
      this.#save(key, op, existing);
      await this.#add(key, op);
    }
  }

  #save(key: ByteString, op: KeyOp, existing: KeyContent | undefined): void {
    // In a service registry, the operation spares a key that has another client's lease.
    if (replacesValue(op, existing) && (ownedLeases(op)?.includes(existing.lease) ?? true))
      this.#options.save.addKey(key, existing);
  }

  /** Yields the destination's keys, a few at a time. */
  async *#readKeys(
    keys: readonly ByteString[],
  ): AsyncGenerator<readonly (readonly [ByteString, KeyContent | undefined])[]> {
    const { client } = this.#destination;
    const { commits } = this.#options;
    const read = async (key: ByteString) =>
      [key, await commits.retry('read a key', () => readKey(client, key))] as const;
    for (let at = 0; at < keys.length; at += READS_IN_FLIGHT)
      yield await Promise.all(keys.slice(at, at + READS_IN_FLIGHT).map(read));
  }

  async #repairAuth(users: readonly ByteString[], roles: readonly ByteString[]): Promise<void> {
    const { auth, client, filter } = this.#destination;
    const { commits, state, save } = this.#options;
    if (users.length + roles.length === 0) return;
    if (auth === undefined) {
      this.#report.kept += users.length + roles.length;
      return;
    }
    // Each takes a request, so only the named ones are read, unless the scope depends on all roles.
    const existing = await commits.retry('read users and roles', () =>
      readNamedAuth(client, users, auth.scope?.isLimited ? undefined : roles),
    );
    const target = auth.target(existing, renamedAuth(state.auth, filter), NEW_AUTH_STATE);
    const named = pickAuth(existing, users, roles);
    const wanted = { ...pickAuth(target, users, roles), enabled: false };
    const foreign = foreignAuth(named, wanted);
    this.#report.kept += foreign.users.length + foreign.roles.length;
    const needed = authDifference(named, wanted, NEW_AUTH_STATE);
    const changes = await commits.retry('read the version of the standby', () =>
      auth.withoutUnknownPasswords(needed),
    );
    await save.saveAuth(named, changes, subject => auth.isKept(subject));
    for (const change of changes) {
      await commits.retry('change users and roles', () => auth.apply(change));
    }
    await commits.retry('compare users and roles', () => auth.check(wanted));
    this.#report.auth += changes.length;
  }

  /**
   * Returns a lease's granted TTL at the destination in seconds, or undefined if the lease does not
   * exist.
   */
  async #fetchTtl(id: bigint): Promise<number | undefined> {
    const { client } = this.#destination;
    const { commits } = this.#options;
    const { granted, left } = await commits.retry('look up a lease', () => leaseTimes(client, id));
    return left <= 0 ? undefined : granted;
  }

  #mayWrite(key: ByteString): boolean {
    return this.#destination.filter.isTarget(key);
  }

  /** Decides which leases are this etcd-syncer's to change, if the destination is shared. */
  get #leaseScope(): LeaseScope {
    return new LeaseScope(this.#destination.filter, this.#options.commits.checkpoint);
  }

  /** Whether keys and leases that exist only at the destination may be deleted. */
  get #ownership(): Ownership {
    const { filter } = this.#destination;
    const { commits } = this.#options;
    return ownershipOf(filter, commits.checkpoint);
  }

  /**
   * Returns the operation that gives a destination key the value and lease that it has in the
   * state.
   */
  #opOf(key: ByteString): KeyOp {
    const { filter } = this.#destination;
    const { state } = this.#options;
    const op = opOf(state.getKey(filter.unmap(key)), liveLeases(state));
    return filter.sharesKeys ? { ...op, expectedLease: op.kind === 'put' ? op.lease : 0n } : op;
  }

  async #add(key: ByteString, op: KeyOp): Promise<void> {
    this.#buffer.add(key, op);
    if (this.#buffer.isFull) await this.#flush();
  }

  async #flush(): Promise<void> {
    await this.#options.save.flush();
    const { ops } = this.#buffer.take();
    for (const part of splitOps(ops, this.#destination.limits)) await this.#commit(part);
  }

  async #commit(ops: ReadonlyMap<ByteString, KeyOp>): Promise<void> {
    const { commits } = this.#options;
    await commits.commit(commits.checkpoint as Checkpoint, ops);
  }
}

function replacesValue(op: KeyOp, existing: KeyContent | undefined): existing is KeyContent {
  if (existing === undefined) return false;
  return op.kind === 'delete' || Buffer.compare(op.value, existing.value) !== 0;
}

function isAlreadyApplied(op: KeyOp, existing: KeyContent | undefined): boolean {
  if (existing === undefined || op.kind === 'delete')
    return existing === undefined && op.kind !== 'put';
  return op.lease === existing.lease && Buffer.compare(op.value, existing.value) === 0;
}
