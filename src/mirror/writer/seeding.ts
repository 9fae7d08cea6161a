import { SyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { visibleLeaseIds } from '../../etcd/client/leases.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { authDifference } from './auth/auth-difference.ts';
import { BatchesAhead } from './batches-ahead.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import { targetPages } from './key-pages.ts';
import { type ConfirmedState, leasedKeys, leaseIdsOf } from './lease-recovery.ts';
import { LeaseScope } from './lease-scope.ts';
import { foreignAuth, isOfSession, type Ownership, ownershipOf } from './ownership.ts';
import type { DestinationParts } from './parts.ts';
import { type DifferencePiece, difference } from './planner/difference.ts';
import { fitsRequest, type KeyOp, OpBuffer, splitOps } from './planner/key-op.ts';
import type { KeyPage } from './planner/page-cursor.ts';
import { renamedAuth } from './planner/renamed-auth.ts';
import { RowFill, type Rows } from './row-fill.ts';
import { chooseBase, NONE } from './seeding-base.ts';
import { statePages } from './state-pages.ts';
import type { Checkpoint, Seeding as SeedingMark } from './types.ts';

const GRANTS_AT_ONCE = 1_000;
/** After this many pieces (up to a MiB each), the memory that the state's file is mapped into is given back. */
const PIECES_MAPPED = 48;
/**
 * Most bytes of a key that the mark keeps. The mark goes out with each batch, in the checkpoint and in the guard, and
 * has to fit beside the keys. Cutting is safe: all that sorts before a key's prefix also sorts before the key.
 */
const MARKED_BYTES = 512;

interface SeedingOptions {
  readonly commits: GuardedCommits;
  readonly signal: AbortSignal;
  /** How often leases that the destination had lost were granted again. */
  readonly recoveries: () => number;
}

export interface SeedingTarget {
  /** Where the destination is to stand. */
  readonly position: Position;
  readonly state: ConfirmedState;
  /**
   * The state at the destination's checkpoint, asked for when all else is confirmed; undefined when there is none to
   * be had.
   */
  readonly before: () => ConfirmedState | undefined;
  /**
   * Asked when `before` gives no state: the source's state at another moment. Data at the destination that this state
   * has is not somebody else's.
   */
  readonly ours?: () => ConfirmedState | undefined;
  /** The source's state in a former history, as far as it was written to the destination. */
  readonly former?: ConfirmedState | undefined;
  /**
   * For a destination that holds nothing: the rows that lead to `state`, which has its leases now and the rest when
   * they have ended. undefined = there is something to compare.
   */
  readonly rows?: Rows;
  /** Gives back the memory that the file of `state` is mapped into; called when it is not being read. */
  readonly releaseMapped?: () => Promise<void>;
  /** Told how many rows are sent, or keys compared, and how many writes they took. */
  readonly onProgress: (done: number, writes: number) => void;
  /** Called when the rows were not enough, and all keys are compared after them. */
  readonly onComparing?: () => void;
}

export interface SeedingReport {
  /** The base of the comparison; `nothing` = the rows were sent as they were read. */
  readonly base: SeedingMark['base'] | 'nothing';
  /** Keys compared and what was written, since this process began. */
  readonly compared: number;
  readonly puts: number;
  readonly deletes: number;
}

/**
 * Brings the destination from where it stands to a snapshot's state by writing the difference, in guarded
 * batches. The checkpoint keeps its position until all is there, and tells how far we are, so that a
 * restart goes on. At no moment is a key deleted that the snapshot has.
 */
export class Seeding {
  readonly #parts: DestinationParts;
  readonly #options: SeedingOptions;
  readonly #target: SeedingTarget;
  readonly #changedLeases = new Set<bigint>();
  #mark: SeedingMark;
  /** The state that the destination is known to hold; undefined = its keys have to be read. */
  #before: ConfirmedState | undefined;
  /**
   * A state that we had written to the destination: its keys, users and roles are ours to delete, its leases ours to
   * revoke.
   */
  #ours: ConfirmedState | undefined;
  /** The destination's users and roles, with permissions under the destination's prefix; undefined = to be read. */
  #authBefore: AuthState | undefined;
  readonly #gathered: OpBuffer;
  #compared = 0;
  #puts = 0;
  #deletes = 0;
  #isFilled = false;
  #pieces = 0;
  readonly #ahead: BatchesAhead;

  constructor(parts: DestinationParts, options: SeedingOptions, target: SeedingTarget) {
    this.#parts = parts;
    this.#options = options;
    this.#target = target;
    this.#gathered = new OpBuffer(parts.limits);
    this.#ahead = new BatchesAhead(options.commits, options.signal);
    this.#mark = { ...target.position, reached: NONE, base: 'state' };
  }

  /** Errors: those of GuardedCommits and the client; the signal's reason. */
  async run(): Promise<void> {
    const { leases, filter, logger } = this.#parts;
    const { commits } = this.#options;
    const known = this.#target.before();
    const { former, ours } = this.#target;
    this.#ours = known ?? former ?? (this.#isFirst ? undefined : ours?.());
    const there = await this.#leasesThere();
    const begun = commits.checkpoint?.seeding;
    const { mark, before, authBefore } = chooseBase(begun, this.#target, known, there);
    this.#mark = mark;
    this.#before = before;
    this.#authBefore = authBefore && renamedAuth(authBefore, filter);
    const { base, reached } = mark;
    logger.info({ ...this.#target.position, base, resumed: reached !== NONE }, 'seeding');
    this.#warnOfMerge();
    // Once a lost lease is granted again nothing tells that its keys are missing: that has to be noted before.
    if (base === 'destination' && reached === NONE) {
      await commits.commit(this.#checkpoint(mark), new Map());
    }
    await this.#grantLeases(there);
    leases.start();
    this.#isFilled = await this.#fill();
    if (!this.#isFilled) await this.#writeKeys();
    await this.#renewLeases();
    await this.#writeAuth();
    await this.#revokeLeases(there);
    await commits.commit(this.#checkpoint(undefined), new Map());
    logger.info({ ...this.#target.position, ...this.report }, 'seeded');
  }

  get report(): SeedingReport {
    return {
      base: this.#isFilled ? 'nothing' : this.#mark.base,
      compared: this.#compared,
      puts: this.#puts,
      deletes: this.#deletes,
    };
  }

  async #leasesThere(): Promise<Set<bigint>> {
    const { client } = this.#parts;
    const { commits } = this.#options;
    const known = () => [...leaseIdsOf(this.#target.state), ...leaseIdsOf(this.#ours)];
    return await commits.retry('list leases', () => visibleLeaseIds(client, known));
  }

  /** True while nothing at the destination is ours yet. */
  get #isFirst(): boolean {
    return (this.#options.commits.checkpoint?.index ?? 0) === 0;
  }

  /** True when we have written to the destination, from this history of the source or a former one. */
  get #hasWritten(): boolean {
    return !this.#isFirst || this.#options.commits.checkpoint?.history !== undefined;
  }

  async #grantLeases(there: ReadonlySet<bigint>): Promise<void> {
    const { leases } = this.#parts;
    const { commits, signal } = this.#options;
    let missing = new Map<bigint, number>();
    const grant = async (): Promise<void> => {
      await commits.retry('grant leases', () => leases.grant(missing));
      missing = new Map();
      signal.throwIfAborted();
    };
    const { state } = this.#target;
    const scope = this.#leaseScope;
    for (const [id, { ttl }] of [...state.leases()]) {
      const isNeeded = scope.needs(id, state);
      if (there.has(id)) this.#adoptLease(id, ttl, isNeeded);
      else if (isNeeded || this.#isNewLease(id)) missing.set(id, ttl);
      if (missing.size >= GRANTS_AT_ONCE) await grant();
    }
    await grant();
  }

  #adoptLease(id: bigint, ttl: number, isNeeded: boolean): void {
    const { leases } = this.#parts;
    if (!leases.has(id)) leases.adopt(id, ttl);
    if (!isNeeded) return;
    leases.markInUse(id);
    const before = this.#before?.getLease(id);
    if (before !== undefined && !leases.isSameTtl(before.ttl, ttl)) this.#changedLeases.add(id);
  }

  /** True when this pair has certainly not granted the lease before, so it cannot have ended at the destination. */
  #isNewLease(id: bigint): boolean {
    if (!this.#hasWritten) return true;
    return this.#ours !== undefined && this.#ours.getLease(id) === undefined;
  }

  get #leaseScope(): LeaseScope {
    return new LeaseScope(this.#parts.filter, this.#options.commits.checkpoint);
  }

  get #ownership(): Ownership {
    const { filter } = this.#parts;
    const { commits } = this.#options;
    return ownershipOf(filter, commits.checkpoint);
  }

  /** Once merged, a key that the source lacks may be somebody else's, unless we know that it is ours. */
  #warnOfMerge(): void {
    if (this.#ownership.keys) return;
    const { logger } = this.#parts;
    const { index } = this.#target.position;
    const begun = this.#begunElsewhere;
    if (begun !== undefined) {
      logger.warn(
        { begun, index },
        'seeding from another snapshot broke off: keys that it wrote and the source deleted since cannot be told ' +
          'from foreign ones: kept. To have them go, stop, finish with that snapshot, and take this one then',
      );
    } else if (this.#hasWritten && this.#ours === undefined) {
      logger.warn('keys deleted at the source meanwhile cannot be told from foreign ones: kept');
    }
  }

  /** The index of another snapshot that was partly written: no state of ours tells which keys it brought. */
  get #begunElsewhere(): number | undefined {
    const { index = 0, seeding } = this.#options.commits.checkpoint ?? {};
    // A mark at or before the checkpoint only says that everything is to be compared.
    if (seeding === undefined || seeding.index <= index) return undefined;
    // Only an older snapshot counts: finishing that one after all would tell which keys are ours.
    return seeding.index < this.#target.position.index ? seeding.index : undefined;
  }

  #mayDelete(key: ByteString, lease: bigint): boolean {
    if (this.#before !== undefined || this.#ownership.keys) return true;
    if (isOfSession(lease, this.#parts.filter, this.#target.state)) return true;
    return this.#ours?.getKey(this.#parts.filter.unmap(key)) !== undefined;
  }

  /** Returns true when the operation's key is bound to a lease that no state of ours has. */
  #isForeign({ was = 0n }: KeyOp): boolean {
    if (was === 0n) return false;
    return ![this.#target.state, this.#ours, this.#before].some(
      state => state?.getLease(was) !== undefined,
    );
  }

  /**
   * Sends rows as they are read. A run that breaks off leaves the mark that all is to be compared, and so does this
   * one when it gives up: because too many rows are replaced by later ones, or a lease was lost, whose keys
   * went with it. False = the keys have still to be compared.
   */
  async #fill(): Promise<boolean> {
    const { filter } = this.#parts;
    const { signal, recoveries } = this.#options;
    const { state, rows, onProgress } = this.#target;
    if (rows === undefined) return false;
    const before = recoveries();
    const fill = new RowFill(filter, state, rows.compactRevision);
    // A batch that was under way when the rows were asked for may have arrived by now. The rows are read even then,
    // because reading loads them.
    const isEmpty = this.#isFirst;
    let read = 0;
    for await (const batch of rows.batches) {
      for (const row of batch) {
        if (!isEmpty || !fill.pays) break;
        const op = fill.op(row);
        if (op === undefined) continue;
        this.#add(...op);
        if (this.#gathered.isFull) await this.#flush(NONE);
      }
      read += batch.length;
      onProgress(read, this.#puts + this.#deletes);
      signal.throwIfAborted();
    }
    await this.#flush(NONE);
    await this.#ahead.settle();
    if (!isEmpty || !fill.pays || recoveries() !== before) {
      this.#target.onComparing?.();
      return false;
    }
    this.#compared = read;
    return true;
  }

  async #writeKeys(): Promise<void> {
    const { client, filter } = this.#parts;
    const { commits, signal } = this.#options;
    const { state, onProgress } = this.#target;
    const { reached } = this.#mark;
    const held =
      this.#before === undefined
        ? targetPages({
            client,
            filter,
            after: reached,
            keysOnly: false,
            retry: (what, attempt) => commits.retry(what, attempt),
          })
        : statePages(this.#before, filter, reached);
    const wanted = this.#withoutChangedLeases(statePages(state, filter, reached));
    const mayDelete = (key: ByteString, lease: bigint): boolean => this.#mayDelete(key, lease);
    for await (const piece of difference(held, wanted, mayDelete, filter.sharesKeys)) {
      for (const [key, op] of piece.ops) {
        if (this.#isForeign(op)) continue;
        this.#add(key, op);
        if (this.#gathered.isFull) await this.#flush(key);
      }
      this.#pieceDone(piece);
      onProgress(this.#compared, this.#puts + this.#deletes);
      await this.#releaseMapped();
      signal.throwIfAborted();
    }
    await this.#flush(this.#mark.reached);
    await this.#ahead.settle();
  }

  async #releaseMapped(): Promise<void> {
    this.#pieces += 1;
    if (this.#pieces % PIECES_MAPPED !== 0) return;
    // A batch under way may fail for a lost lease, whose keys are then read from the state.
    await this.#ahead.settle();
    await this.#target.releaseMapped?.();
  }

  #pieceDone({ reached, compared }: DifferencePiece): void {
    this.#compared += compared;
    // Nothing waits to be sent: the next batch may say that we are here.
    if (this.#gathered.isEmpty) this.#mark = { ...this.#mark, reached };
  }

  #add(key: ByteString, op: KeyOp): void {
    this.#gathered.add(key, op);
    if (op.kind === 'put') this.#puts += 1;
    else this.#deletes += 1;
  }

  /** Sends what was gathered, and lets the next batch be found while it is under way. */
  async #flush(reached: ByteString): Promise<void> {
    if (this.#gathered.isEmpty) return;
    const { ops, bytes } = this.#gathered.take();
    this.#mark = { ...this.#mark, reached };
    const checkpoint = this.#checkpoint(this.#mark);
    if (fitsRequest(ops.size, bytes, this.#parts.limits)) {
      await this.#ahead.send({ checkpoint, ops });
    } else await this.#commitInParts(checkpoint, ops);
  }

  /** All but the last part leave the mark where the batch before it left it. */
  async #commitInParts(done: Checkpoint, ops: ReadonlyMap<ByteString, KeyOp>): Promise<void> {
    const { limits } = this.#parts;
    const { commits } = this.#options;
    await this.#ahead.settle();
    const before = {
      ...done,
      seeding: commits.checkpoint?.seeding ?? { ...this.#mark, reached: NONE },
    };
    const parts = splitOps(ops, limits);
    for (const [i, part] of parts.entries()) {
      await commits.commit(i === parts.length - 1 ? done : before, part);
    }
  }

  /** A lease whose TTL differs is made anew, and that would take its keys along: they are unbound before. */
  async *#withoutChangedLeases(pages: AsyncIterable<KeyPage>): AsyncGenerator<KeyPage> {
    for await (const page of pages) {
      yield this.#changedLeases.size === 0
        ? page
        : page.map(([key, held]) =>
            this.#changedLeases.has(held.lease) ? [key, { ...held, lease: 0n }] : [key, held],
          );
    }
  }

  async #renewLeases(): Promise<void> {
    const { leases, filter, limits } = this.#parts;
    const { commits } = this.#options;
    const { state } = this.#target;
    for (const id of this.#changedLeases) {
      const ttl = state.getLease(id)?.ttl ?? 0;
      await commits.retry('make a lease anew', async () => {
        // A run that broke off, or an attempt without an answer, may have come so far: it may bind keys again.
        if (!(await leases.isAsWanted(id, ttl))) await leases.revoke(new Set([id]));
        await leases.grant(new Map([[id, ttl]]));
      });
      for (const ops of leasedKeys([id], state, filter, limits)) {
        await commits.commit(this.#checkpoint(this.#mark), ops);
        this.#puts += ops.size;
      }
    }
  }

  async #writeAuth(): Promise<void> {
    const { auth, client, filter, logger } = this.#parts;
    const { commits } = this.#options;
    if (auth === undefined) return;
    const wanted = renamedAuth(this.#target.state.auth, filter);
    const ours = this.#authBefore ?? this.#ours?.auth ?? NEW_AUTH_STATE;
    const held = this.#authBefore ?? {
      ...(await commits.retry('read users and roles', () => readAuth(client))),
      // The destination's `enabled` is not read. If the source had auth on, we may have enabled it; else it is not ours
      // to change.
      enabled: ours.enabled && !wanted.enabled,
    };
    const changes = authDifference(held, wanted, ours);
    for (const change of changes) {
      // If the destination already has a user of that name, that user keeps none of its former settings.
      const after = change.kind === 'user-add' ? wanted : undefined;
      await commits.retry('change users and roles', () => auth.apply(change, after));
    }
    await commits.retry('compare users and roles', () => auth.check(wanted));
    const { users } = foreignAuth(held, wanted, ours);
    if (users.length > 0) {
      logger.warn(
        { users: users.map(name => Buffer.from(name, 'latin1').toString('utf8')) },
        'the destination has users that the source lacks: kept',
      );
    }
  }

  /**
   * Revokes the leases that the snapshot lacks, which have lost their keys by now. A lease that no state knows may be
   * one that we granted just before a crash: it is revoked if it looks like ours, unless others may have leases there.
   */
  async #revokeLeases(there: ReadonlySet<bigint>): Promise<void> {
    const { leases } = this.#parts;
    const { commits } = this.#options;
    const ours = new Set<bigint>();
    const unknown = new Set<bigint>();
    for (const id of there) {
      if (this.#target.state.getLease(id) !== undefined) continue;
      (this.#ours?.getLease(id) === undefined ? unknown : ours).add(id);
    }
    const scope = this.#leaseScope;
    for (const id of ours) if (this.#ours && scope.needs(id, this.#ours)) leases.markInUse(id);
    await commits.retry('revoke leases', () => leases.revoke(ours));
    if (!this.#ownership.leases) return;
    await commits.retry('revoke leases', () => leases.revokeAbandoned(unknown));
  }

  /** With a mark, the position stays where it was; without, the destination has arrived. */
  #checkpoint(mark: SeedingMark | undefined): Checkpoint {
    const { writerName } = this.#parts;
    const { commits } = this.#options;
    const { position, state } = this.#target;
    const current = commits.checkpoint;
    if (current === undefined) throw new SyncerError('INTERNAL', 'seeding without a checkpoint');
    if (mark === undefined) {
      const { clusterId } = current;
      return { clusterId, ...position, revision: state.revision, writer: writerName, partsDone: 0 };
    }
    return {
      ...current,
      writer: writerName,
      seeding: { ...mark, reached: beginningOf(mark.reached) },
    };
  }
}

function beginningOf(key: ByteString): ByteString {
  return key.slice(0, MARKED_BYTES) as ByteString;
}
