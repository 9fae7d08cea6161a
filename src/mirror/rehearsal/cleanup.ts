import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { ROOT } from '../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { readIfExists, replaceFile } from '../../base/util/files.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { RehearsalMarker } from '../../checkpoint/rehearsal-marker.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { AskGate } from '../../client-apps/test-keys.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { leaseIds, leaseKeys, revokeLease } from '../../etcd/client/leases.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { type Ownership, ownershipOf } from '../../ownership/ownership.ts';
import { CONFIRM_CLEANUP, listNames } from '../../status/cleanup-status.ts';
import { AUTH_FILE } from '../../storage/saves/summary.ts';
import { findNewLearners } from '../audit/additions.ts';
import { type AuthItem, describeItem, digestOf, readAuthStore } from '../audit/auth-items.ts';
import { LeftoverStore } from '../audit/leftover-record.ts';
import { ALL_KEYS, findKeys, summarize } from '../audit/leftovers.ts';
import { readAuditPositions } from '../audit/positions.ts';
import { authLinesOf } from '../writer/auth/replaced-auth.ts';
import { readNamedAuth } from '../writer/auth/scoped-changes.ts';
import { addedSince, type Baseline, knownAt, removableSince } from './baseline.ts';
import { keyOf, type PromotedStandby } from './evidence.ts';

const REQUESTS_IN_FLIGHT = 64;

type Sorted<Item> = Record<'removed' | 'kept', Item[]>;

/**
 * Deals with the additions of the standby's clients that the comparison after an undo would keep as
 * foreign. It removes them unless they may be another tenant's, and has the audit report the rest.
 */
export class Cleanup {
  readonly #standby: PromotedStandby;
  readonly #before: Baseline | undefined;
  readonly #filter: KeyFilter;
  readonly #ownership: Ownership;
  readonly #key: ByteString;

  /** @param before after a real promotion, the source's users and roles */
  constructor(standby: PromotedStandby, before: Baseline | undefined) {
    this.#standby = standby;
    this.#before = before;
    this.#filter = keyFilterOf(standby.context.config);
    this.#ownership = ownershipOf(this.#filter, standby.checkpoint);
    this.#key = keyOf(standby);
  }

  /** Returns the warnings for the plan, and changes nothing. */
  async describe(): Promise<string[]> {
    const { auth, leases } = await this.#sort();
    const removed = summarize({ auth: auth.removed.map(describeItem), leases: leases.removed });
    const kept = summarize({
      auth: auth.kept.map(describeItem),
      keys: await this.#findKeptKeys(),
      leases: leases.kept,
      learners: await findNewLearners(this.#standby.client, this.#before),
    });
    const advice = this.#isRehearsal
      ? `. Delete what the test made, or accept it afterwards with ${CONFIRM_CLEANUP}`
      : '';
    return [
      removed && `the undo removes from the standby: ${listNames(removed)}`,
      kept && `the undo keeps what may belong to another client: ${listNames(kept)}${advice}`,
    ].filter(text => text !== undefined);
  }

  /**
   * Looks again, because clients may have added more since the plan. Safe to repeat.
   *
   * @param askGate asked before each change. No compare can guard one to users or leases, and
   *   after a failover that has overtaken this process, they are production's.
   * @param folder the save to which the removed users and roles are added, if any
   */
  async carryOut(askGate: AskGate, folder: string | undefined): Promise<void> {
    const { client, checkpoint } = this.#standby;
    const { auth, leases } = await this.#sort();
    if (folder !== undefined) await saveTestAuth(this.#standby, auth.removed, folder);
    for (const item of auth.removed) {
      const writer = (await askGate())?.writer(client);
      if (writer === undefined) return;
      if (!(await this.#remove(writer, item))) auth.kept.push(item);
    }
    while (leases.removed.length > 0) {
      const writer = (await askGate())?.writer(client);
      if (writer === undefined) return;
      const group = leases.removed.splice(-REQUESTS_IN_FLIGHT);
      await Promise.all(group.map(id => revokeLease(writer, id)));
    }
    if (!this.#isRehearsal) return;
    const { current } = await readAuditPositions({ client, checkpointKey: this.#key });
    if (!(await askGate())) return;
    await new LeftoverStore(client, this.#key).add({
      history: checkpoint.policy.history,
      // A restore may have lowered it.
      revision: Math.min(await this.#openRevision(), current.revision),
      version: this.#ownership.leases ? 0 : current.version + 1,
      auth: auth.kept.map(digestOf),
      leases: leases.kept.map(String),
      ...knownAt(this.#before),
    });
  }

  get #isRehearsal(): boolean {
    return this.#standby.checkpoint.stage.kind === 'rehearsing';
  }

  async #openRevision(): Promise<number> {
    const { client, checkpoint } = this.#standby;
    return checkpoint.stage.openRevision ?? (await readHeader(client, this.#key)).revision;
  }

  async #sort(): Promise<{ auth: Sorted<AuthItem>; leases: Sorted<bigint> }> {
    const isDedicated = await this.#isDedicated();
    return { auth: await this.#sortAuth(isDedicated), leases: await this.#sortLeases(isDedicated) };
  }

  /** An excluded prefix is a sign of another tenant only if it had keys before the rehearsal. */
  async #isDedicated(): Promise<boolean> {
    const { context, client, checkpoint } = this.#standby;
    const { selection, renames, sharesKeys, checkpointPrefix } = this.#filter;
    const { prefixes, excludePrefixes } = selection;
    if (!this.#ownership.keys || prefixes.length > 0 || renames || sharesKeys) return false;
    const { checkpoints } = await readClusterCheckpoints(client, context.config.checkpointPrefix);
    if (checkpoints.some(({ clusterId }) => clusterId !== checkpoint.clusterId)) return false;
    // No record says which users the standby had before a real promotion.
    if (!this.#isRehearsal) return excludePrefixes.length === 0;
    const opened = await this.#openRevision();
    const older = await findKeys(
      client,
      excludePrefixes,
      (key, found) =>
        toNumber(found.create_revision) <= opened && !key.startsWith(checkpointPrefix),
    );
    return older.length === 0;
  }

  async #sortAuth(isDedicated: boolean): Promise<Sorted<AuthItem>> {
    if (this.#before === undefined) return { removed: [], kept: [] };
    const { context, client } = this.#standby;
    const { auth, destKeepUsers } = context.config;
    const now = await readAuthStore(client);
    const users = {
      logins: [ROOT, utf8ToByteString(client.user ?? ROOT)],
      kept: destKeepUsers.map(utf8ToByteString),
    };
    const removed = isDedicated && auth !== 'skip' ? removableSince(this.#before, now, users) : [];
    const gone = new Set(removed.map(digestOf));
    const kept = addedSince(this.#before, now).filter(item => !gone.has(digestOf(item)));
    return { removed, kept };
  }

  async #sortLeases(isDedicated: boolean): Promise<Sorted<bigint>> {
    const { client, checkpoint } = this.#standby;
    const sorted: Sorted<bigint> = { removed: [], kept: [] };
    // The comparison revokes them if the pair owns all leases.
    if (this.#before?.leases === undefined || this.#ownership.leases) return sorted;
    const own = [checkpoint.stage.stopwatchLease, new RehearsalMarker(client, this.#key).id];
    const known = new Set([...this.#before.leases.map(BigInt), ...own]);
    const added = (await leaseIds(client)).filter(id => !known.has(id));
    await inParallel(added, REQUESTS_IN_FLIGHT, async id => {
      const keys = await leaseKeys(client, id);
      // An instance that was elected during the rehearsal has such a lease.
      if (keys?.some(key => key.startsWith(this.#filter.checkpointPrefix))) return;
      const isTests = keys?.length === 0 ? isDedicated : keys?.every(key => this.#owns(key, id));
      sorted[isTests ? 'removed' : 'kept'].push(id);
    });
    return sorted;
  }

  /** A replicated key that was only changed gets its value back, even at a merged destination. */
  async #findKeptKeys(): Promise<ByteString[]> {
    if (this.#ownership.leases) return [];
    const filter = this.#filter;
    const opened = await this.#openRevision();
    const isKept = (key: ByteString, found: pb.IKeyValue): boolean => {
      if (this.#owns(key, toBigInt(found.lease)) || key.startsWith(filter.checkpointPrefix))
        return false;
      return toNumber(filter.isTarget(key) ? found.create_revision : found.mod_revision) > opened;
    };
    return await findKeys(this.#standby.client, ALL_KEYS, isKept, {
      needsLeases: filter.sharesKeys,
    });
  }

  /** In a registry, services may register at the destination under the pair's prefixes. */
  #owns(key: ByteString, lease: bigint): boolean {
    const isRegistration = this.#filter.sharesKeys && lease !== 0n;
    return this.#ownership.keys && !isRegistration && this.#filter.isTarget(key);
  }

  /** Returns false if etcd refuses, which must not stop a failover. */
  async #remove(writer: ClusterWriter, item: AuthItem): Promise<boolean> {
    const { context } = this.#standby;
    const [method, ...fields] = removalOf(item);
    const request = new Writer();
    for (const [i, field] of fields.entries()) request.byteStringField(i + 1, field);
    try {
      await writer.auth(method, request.finish());
      return true;
    } catch (error) {
      if (!(error instanceof SyncerError && error.code === 'DEST_REFUSED')) throw error;
      context.logger.warn({ reason: error.message }, `could not remove ${describeItem(item)}`);
      return false;
    }
  }
}

/** Returns a method of etcd's Auth service, and the fields of its request in order. */
function removalOf(item: AuthItem): [string, ...ByteString[]] {
  switch (item.kind) {
    case 'switch':
      return [item.enabled ? 'AuthDisable' : 'AuthEnable'];
    case 'user':
      return ['UserDelete', item.user];
    case 'role':
      return ['RoleDelete', item.role];
    case 'grant':
      return ['UserRevokeRole', item.user, item.role];
    case 'permission':
      return ['RoleRevokePermission', item.role, item.permission.key, item.permission.rangeEnd];
  }
}

/**
 * Adds the users and roles from which the cleanup removes something to the save of a rehearsal. As
 * with the test's keys, a failure to write them does not stop the undo, which may be for a failover.
 */
async function saveTestAuth(
  { client, context: { logger } }: PromotedStandby,
  removed: readonly AuthItem[],
  folder: string,
): Promise<void> {
  const userNames = new Set(removed.flatMap(item => ('user' in item ? [item.user] : [])));
  const roleNames = new Set(removed.flatMap(item => ('role' in item ? [item.role] : [])));
  if (userNames.size + roleNames.size === 0) return;
  const { users, roles } = await readNamedAuth(client, [...userNames], [...roleNames]);
  const lines = authLinesOf({ users: [...users.values()], roles: [...roles.values()] });
  const file = join(folder, AUTH_FILE);
  try {
    // An interrupted attempt may have removed some already.
    await replaceFile(file, ((await readIfExists(file)) ?? '') + lines.join(''));
    logger.warn({ file }, "saved the test's users and roles");
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not save the test's users and roles");
  }
}
