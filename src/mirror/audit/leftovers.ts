import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { LeftoverStatus } from '../../status/cleanup-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { visibleLeaseIds } from '../../etcd/client/leases.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import type { Change } from '../../old-source/change.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { findKeptAuth, findNewLearners, findNewNames } from './additions.ts';
import { describeItem, digestOf, itemsOf } from './auth-items.ts';
import { isCleanAt, type LeftoverRecord, LeftoverStore } from './leftover-record.ts';
import { type CheckpointAccess, writerOf } from './positions.ts';
import type { States } from './suspects.ts';

/** Of each kind. Further keys are searched for once these are gone. */
export const NAMES_SHOWN = 10;
const MAX_NAME_BYTES = 200;
/** Reading users and roles takes a raft entry for each. */
const AUTH_INTERVAL_MS = 10_000;
export const ALL_KEYS: readonly ByteString[] = ['' as ByteString];

export interface LeftoverOptions extends CheckpointAccess {
  readonly filter: KeyFilter;
  readonly states: States;
  readonly signal: AbortSignal;
}

/**
 * Tracks what the standby has gained since a rehearsal began, and the source lacks: what the undo had
 * to leave, and the keys, users, roles and learners that a client has added since. It deletes nothing.
 */
export class Leftovers {
  /** True while there may be keys that `add` was not given. */
  needsScan: boolean;
  /** All keys, if the login still has the root role. */
  readonly prefixes: readonly ByteString[];
  status: LeftoverStatus | undefined;
  readonly #options: LeftoverOptions;
  #record: LeftoverRecord;
  readonly #skipsAuth: boolean;
  readonly #keys = new Set<ByteString>();
  #leases: readonly bigint[];
  #auth: readonly string[] = [];
  #learners: readonly string[] = [];
  #authDueMs = 0;

  /** Returns undefined unless a rehearsal has ended, and its cleanup is not confirmed. */
  static async open(
    options: LeftoverOptions,
    checkpoint: Checkpoint,
  ): Promise<Leftovers | undefined> {
    const { client, checkpointKey, filter } = options;
    const record = await new LeftoverStore(client, checkpointKey).read(checkpoint.policy.history);
    if (record === undefined) return undefined;
    const all = await unlessDenied(client.requireRoot().then(() => ALL_KEYS));
    return new Leftovers(options, record, checkpoint, all ?? filter.destinationPrefixes);
  }

  private constructor(
    options: LeftoverOptions,
    record: LeftoverRecord,
    { audited, policy: { skipsAuth } }: Checkpoint,
    prefixes: readonly ByteString[],
  ) {
    this.#options = options;
    this.#record = record;
    this.#skipsAuth = skipsAuth;
    this.#leases = record.leases.map(BigInt);
    this.prefixes = prefixes;
    this.needsScan = !isCleanAt(audited, record);
  }

  /** While this is true, the checkpoint must not say that the writes so far have been examined. */
  get mayHaveKeys(): boolean {
    return this.needsScan || this.#keys.size > 0;
  }

  async isAccepted(): Promise<boolean> {
    const { client, checkpointKey } = this.#options;
    return (
      (await new LeftoverStore(client, checkpointKey).read(this.#record.history)) === undefined
    );
  }

  add({ key, value, revision }: Change): void {
    if (value === undefined) this.#keys.delete(key);
    else if (this.#keys.has(key) || !this.#isCandidate(key, revision)) return;
    else if (this.#keys.size < NAMES_SHOWN) this.#keys.add(key);
    else this.needsScan = true;
  }

  /** Brings `status` up to date. */
  async update(): Promise<void> {
    await this.#verifyKeys();
    if (this.needsScan && this.#keys.size === 0) await this.#scan();
    await this.updateWithoutScan();
  }

  /** Brings all but the keys in `status` up to date, which is quick even in a large database. */
  async updateWithoutScan(): Promise<void> {
    await this.#verifyLeases();
    if (performance.now() >= this.#authDueMs) {
      await this.#verifyAuth();
      this.#learners = await findNewLearners(this.#options.client, this.#record);
      this.#authDueMs = performance.now() + AUTH_INTERVAL_MS;
    }
    const found = summarize({
      auth: this.#auth,
      keys: [...this.#keys],
      leases: this.#leases,
      learners: this.#learners,
    });
    this.status = found && { ...found, more: found.more || this.needsScan };
  }

  #isCandidate(key: ByteString, revision: number): boolean {
    const { filter, states, signal } = this.#options;
    signal.throwIfAborted();
    if (revision <= this.#record.revision || key.startsWith(filter.checkpointPrefix)) return false;
    if (!filter.isTarget(key)) return true;
    const sourceKey = filter.unmap(key);
    return !(states.resolved.getKeyHead(sourceKey) ?? states.confirmed.getKeyHead(sourceKey));
  }

  async #scan(): Promise<void> {
    const keys = await findKeys(this.#options.client, this.prefixes, (key, { mod_revision }) =>
      this.#isCandidate(key, toNumber(mod_revision)),
    );
    for (const key of keys) this.#keys.add(key);
    this.needsScan = keys.length > NAMES_SHOWN;
    await this.#verifyKeys();
  }

  /** Neither state has a replicated key that was created and deleted by entries in flight. */
  async #verifyKeys(): Promise<void> {
    const { client } = this.#options;
    const verify = async (key: ByteString): Promise<void> => {
      const { kvs } = await client.range({ key: fromByteString(key), keys_only: true });
      const revision = toNumber(kvs[0]?.mod_revision);
      if (!this.#isCandidate(key, revision) || (await writerOf(this.#options, revision)) === 'pair')
        this.#keys.delete(key);
    };
    await Promise.all([...this.#keys].map(verify));
  }

  async #verifyLeases(): Promise<void> {
    if (this.#leases.length === 0) return;
    const { client, states, signal } = this.#options;
    const existing = await visibleLeaseIds(client, () => this.#leases);
    signal.throwIfAborted();
    this.#leases = this.#leases.filter(id => existing.has(id) && !states.resolved.getLease(id));
  }

  async #verifyAuth(): Promise<void> {
    const { client } = this.#options;
    // The source may add or delete a user during the read.
    const before = this.#replicatedAuth();
    const kept = await findKeptAuth(client, this.#record);
    const added = await findNewNames(client, this.#record);
    const replicated = new Set([...before, ...this.#replicatedAuth()]);
    const left = [...(kept ?? []), ...added].filter(item => !replicated.has(digestOf(item)));
    this.#auth = kept ? left.map(describeItem) : ['users or roles that --dest-user may not read'];
    // From now on, the two lists of names are enough.
    if (this.#auth.length === 0) this.#record = { ...this.#record, auth: [] };
  }

  #replicatedAuth(): string[] {
    const { states, filter, signal } = this.#options;
    signal.throwIfAborted();
    if (this.#skipsAuth) return [];
    return [states.confirmed, states.resolved].flatMap(({ auth }) =>
      itemsOf(renamedAuth(auth, filter)).map(digestOf),
    );
  }
}

/** Returns the first keys that match: at most one more than `summarize` names. */
export async function findKeys(
  client: Pick<EtcdClient, 'range'>,
  prefixes: readonly ByteString[],
  matches: (key: ByteString, found: pb.IKeyValue) => boolean,
  { needsLeases = false } = {},
): Promise<ByteString[]> {
  const keys: ByteString[] = [];
  const pages = keyPages({
    prefixes,
    after: '' as ByteString,
    // From 3.7 on, a keys-only read omits the lease.
    keysOnly: !needsLeases,
    range: request => client.range(request),
    retry: attempt => attempt(),
    nameOf: (key, found) => (matches(key, found) ? key : undefined),
  });
  for await (const page of pages)
    for (const [key] of page) if (keys.push(key) > NAMES_SHOWN) return keys;
  return keys;
}

export interface Found {
  auth?: readonly string[];
  keys?: readonly ByteString[];
  leases?: readonly bigint[];
  learners?: readonly string[];
}

/** Returns undefined if there is nothing to name. */
export function summarize(found: Found): LeftoverStatus | undefined {
  const { auth = [], keys = [], leases = [], learners = [] } = found;
  const kinds = [
    auth,
    keys.map(key => `key ${quote(key.slice(0, MAX_NAME_BYTES))}`),
    leases.map(id => `lease ${id.toString(16)}`),
    learners.map(id => `learner ${id}, which can block a failback`),
  ];
  const names = kinds.flatMap(each => each.slice(0, NAMES_SHOWN));
  return names.length === 0 ? undefined : { names, more: names.length < kinds.flat().length };
}
