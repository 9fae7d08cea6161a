import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger, type Logger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { Applied, AuthMutation, Change } from '../../../src/base/model/changes.ts';
import { type FilterOptions, KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { TlsSource } from '../../../src/base/tls/tls.ts';
import { checkpointKey } from '../../../src/checkpoint/checkpoint.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { AuthWriter } from '../../../src/mirror/writer/auth/auth-writer.ts';
import { HeldAuthFiles } from '../../../src/mirror/writer/auth/held-auth.ts';
import { LeaseKeeper } from '../../../src/mirror/writer/leases/lease-keeper.ts';
import { effectsOf } from '../../../src/mirror/writer/planner/effects.ts';
import type { Rows, SeedingReport } from '../../../src/mirror/writer/seeding/seeding.ts';
import { DestinationWriter } from '../../../src/mirror/writer/writer.ts';
import type { OnNonempty } from '../../../src/ownership/ownership.ts';
import { Saves } from '../../../src/storage/saves/saves.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { PERMITS } from '../../clusters/overwrite/permits.ts';
import { asWriter, UnguardedClient } from '../../kit/unguarded.ts';

export const CHECKPOINT_PREFIX = utf8ToByteString('__etcd_syncer__/');
export const CLUSTER_ID = 0xf00dn;
export const CHECKPOINT_KEY = checkpointKey(CHECKPOINT_PREFIX, CLUSTER_ID);

export interface RigOptions {
  readonly endpoints: readonly string[];
  readonly user?: string;
  readonly password?: string;
  /** Closed with the rig. */
  readonly tls?: TlsSource;
  readonly maxTxnOps?: number;
  readonly maxRequestBytes?: number;
  readonly leaseTtlFloor?: number;
  readonly onNonempty?: OnNonempty;
  readonly filter?: Partial<FilterOptions>;
  readonly writerName?: string;
  readonly keepUsers?: readonly string[];
  /** As with --auth=skip. */
  readonly skipsAuth?: boolean;
  readonly authRecheckMs?: number;
  /** Timeout of each request to the destination. */
  readonly deadlineMs?: number;
}

/** A writer connected to a real destination, with the in-memory state that its entries produce. */
export class Rig {
  readonly client: UnguardedClient;
  readonly logger: Logger;
  readonly leases: LeaseKeeper;
  readonly writer: DestinationWriter;
  readonly auth: AuthWriter;
  /** The state after the last submitted entry, and after the last confirmed one. */
  readonly resolved = new MemoryState();
  readonly confirmed = new MemoryState();
  readonly confirmedIndexes: number[] = [];
  readonly batchSizes: number[] = [];
  readonly #filter: KeyFilter;
  readonly #changes = new Map<number, readonly Change[]>();
  readonly #heldDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-held-'));
  readonly saves = new Saves({ saves: join(this.#heldDir, 'saves') });
  #confirmedIndex = 0;
  #lastIndex = 0;
  #running: Promise<void> | undefined;
  /** Log lines, as objects. */
  readonly logged: Record<string, unknown>[] = [];
  /** True if a snapshot's rows were not enough and a comparison followed. */
  hasComparedAfterRows = false;

  constructor(options: RigOptions) {
    this.logger = createLogger({
      level: 'info',
      format: 'json',
      destination: { write: line => this.logged.push(JSON.parse(line)) },
    });
    const { logger } = this;
    const { endpoints, user, password, deadlineMs } = options;
    this.client = new UnguardedClient({
      endpoints,
      tls: options.tls,
      user,
      password,
      ...(deadlineMs === undefined ? {} : { deadlineMs }),
    });
    this.leases = new LeaseKeeper(this.client, options.leaseTtlFloor ?? 0, logger, id =>
      this.writer.onLeaseLost(id),
    );
    this.auth = new AuthWriter({
      client: this.client,
      logger,
      keepUsers: options.keepUsers ?? [],
      held: new HeldAuthFiles(this.#heldDir),
      onUnanswered: subject => this.writer.onAuthUnanswered(subject),
    });
    this.#filter = new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: CHECKPOINT_PREFIX,
      ...options.filter,
    });
    // Some tests use these two without opening the writer.
    this.leases.writer = this.auth.writer = asWriter(this.client);
    this.writer = new DestinationWriter({
      client: this.client,
      leases: this.leases,
      auth: options.skipsAuth === true ? undefined : this.auth,
      filter: this.#filter,
      saves: this.saves,
      limits: txnLimits(options.maxTxnOps ?? 128, options.maxRequestBytes ?? 1_572_864),
      clusterId: CLUSTER_ID,
      checkpointKey: checkpointKey(this.#filter.checkpointPrefix, CLUSTER_ID),
      onNonempty: options.onNonempty ?? 'refuse',
      writerName: options.writerName ?? 'test',
      logger,
      onConfirmed: async position => {
        for (let index = this.#confirmedIndex + 1; index <= position.index; index += 1) {
          this.confirmed.advance(this.#changes.get(index) ?? []);
        }
        this.#confirmedIndex = position.index;
        this.confirmedIndexes.push(position.index);
      },
      authRecheckMs: options.authRecheckMs,
      onBatch: batch => this.batchSizes.push(batch.ops.size),
    });
  }

  /** Acquires the checkpoint of an empty destination and starts the writer. */
  async start(): Promise<void> {
    await this.writer.open({
      clusterId: CLUSTER_ID,
      confirmed: { index: 0, term: 0 },
      checkpointIndex: 0,
    });
    this.run();
    await this.writer.reconcileLeases(this.confirmed);
  }

  run(): void {
    this.#running = this.writer.run();
    // The error surfaces through `failure` or `confirmAll`.
    this.#running.catch(() => undefined);
  }

  /** Resolves with the error that stopped the writer. */
  async failure(): Promise<unknown> {
    return await (this.#running ?? Promise.resolve()).then(
      () => 'ended without an error',
      (error: unknown) => error,
    );
  }

  /** Records the changes as an entry that is already confirmed. */
  preload(changes: readonly Change[]): void {
    this.#lastIndex += 1;
    this.#changes.set(this.#lastIndex, changes);
    this.resolved.advance(changes);
    this.confirmed.advance(changes);
    this.#confirmedIndex = this.#lastIndex;
  }

  /** Submits the changes as the next entry, without waiting. */
  submit(changes: readonly Change[], range?: Applied['range']): void {
    this.#lastIndex += 1;
    const index = this.#lastIndex;
    this.#changes.set(index, changes);
    this.resolved.advance(changes);
    const applied: Applied = {
      outcome: { kind: 'applied' },
      changes,
      ...(range === undefined ? {} : { range }),
    };
    const effects = effectsOf({ index, term: 1 }, applied, this.#filter, this.resolved);
    this.writer.submit({ ...effects, revision: index + 1 });
  }

  /** Submits the changes and waits until the destination has them. */
  async write(changes: readonly Change[], range?: Applied['range']): Promise<void> {
    this.submit(changes, range);
    await this.confirmAll();
  }

  /**
   * Brings the destination to the preloaded state.
   *
   * @param before the state at the destination's checkpoint, if known
   * @param rows the snapshot's rows, for an empty destination
   * @param ours a state from another position, which tells what was replicated
   */
  async seed(before?: MemoryState, rows?: Rows, ours?: MemoryState): Promise<SeedingReport> {
    return await this.writer.seed(PERMITS.comparison, {
      position: { index: this.#confirmedIndex, term: 1 },
      state: this.confirmed,
      before: () => before,
      owned: () => ours,
      ...(rows === undefined ? {} : { rows }),
      onProgress: () => undefined,
      onComparing: () => {
        this.hasComparedAfterRows = true;
      },
    });
  }

  async confirmAll(): Promise<void> {
    const drained = this.writer.drain(60_000);
    if (this.#running !== undefined) await Promise.race([drained, this.#running]);
    if (!(await drained)) throw new Error(`not confirmed: ${JSON.stringify(this.logged)}`);
  }

  /** Makes the next lease grant succeed but lose its response. */
  loseNextGrant(): void {
    const { client } = this;
    const leaseGrant = client.leaseGrant.bind(client);
    client.leaseGrant = async (id, ttl) => {
      client.leaseGrant = leaseGrant;
      await leaseGrant(id, ttl);
      throw new SyncerError('DEST_UNREACHABLE', 'no answer');
    };
  }

  codes(): unknown[] {
    return this.logged.map(({ code }) => code);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.writer.stop();
    await this.failure();
    this.client.close();
    rmSync(this.#heldDir, { recursive: true, force: true });
  }

  put(key: string, value: string | Uint8Array, lease = 0n): Change {
    const name = utf8ToByteString(key);
    const revision = this.#lastIndex + 2;
    return {
      kind: 'put',
      key: name,
      previousLease: this.resolved.getKey(name)?.lease ?? 0n,
      record: {
        createRevision: revision,
        modRevision: revision,
        version: 1,
        lease,
        value: typeof value === 'string' ? Buffer.from(value) : value,
      },
    };
  }

  delete(key: string): Change {
    const name = utf8ToByteString(key);
    return {
      kind: 'delete',
      key: name,
      previousLease: this.resolved.getKey(name)?.lease ?? 0n,
    };
  }
}

export function grant(id: bigint, ttl = 600): Change {
  return { kind: 'lease-grant', id, ttl };
}

export function revoke(id: bigint): Change {
  return { kind: 'lease-revoke', id };
}

/** Keeps the current auth state, since the resulting state does not affect what is sent. */
export function authChange(rig: Rig, mutation: AuthMutation): Change {
  return { kind: 'auth', auth: rig.resolved.auth, mutation };
}
