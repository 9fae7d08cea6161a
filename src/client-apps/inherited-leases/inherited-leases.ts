import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { revokeLease } from '../../etcd/client/leases.ts';
import { Renewer } from './renewer.ts';
import type { InheritedLeasesStatus } from './status.ts';

const POLL_MS = 500;
/** Each attempt may cost a cluster a login. */
const BACKOFF = { firstMs: 100, maxMs: 15_000 };
/** The standby proves the rehearsal again before each group. */
const REVOKES_PER_PROOF = 64;

/** A permit if the standby proves that it is still in the rehearsal. A test may have deleted the proof. */
export type RehearsalProof = Permit<'undo'> | 'unproven' | 'over';

/** Returns leases that have certainly ended at the source. It need not return any of them twice. */
export type FindEnded = (alive: ReadonlySet<bigint>) => Promise<readonly bigint[]>;

interface Connection extends Disposable {
  readonly client: EtcdClient;
}

export interface InheritedLeasesOptions {
  readonly connect: () => Promise<Connection>;
  /** Reads the leases that came from the source, without asking it; undefined if not known yet. */
  readonly list: (standby: EtcdClient) => Promise<Iterable<bigint> | undefined>;
  readonly findEnded: FindEnded;
  readonly prove: (standby: EtcdClient) => Promise<RehearsalProof>;
  /** Returns false for a lease that another writer uses. It is left to expire. */
  readonly mayRevoke?: (standby: EtcdClient, id: bigint) => Promise<boolean>;
  /** True while nothing may be sent to the standby. */
  readonly isSuspended?: () => boolean;
  readonly logger: Logger;
}

/**
 * Makes the leases that a rehearsing standby has inherited last as long as they do at the source,
 * where their owners renew them. Only evidence ends one: a source that is silent ends none.
 */
export class InheritedLeases {
  readonly #options: InheritedLeasesOptions;
  readonly #problems = new Map<string, string>();
  #alive: Set<bigint> | undefined;
  /** The size that `#alive` would have if only the source ended leases. */
  #expected = 0;
  /** Ended at the source, but not yet revoked at the standby. */
  readonly #ended: bigint[] = [];
  #proof: RehearsalProof = 'unproven';
  #connection: Connection | undefined;
  #isBroken = false;
  #renewer: Renewer | undefined;

  constructor(options: InheritedLeasesOptions) {
    this.#options = options;
  }

  get status(): InheritedLeasesStatus | undefined {
    const [problem] = this.#isNeeded ? this.#problems.values() : [];
    if (this.#alive === undefined && problem === undefined) return undefined;
    const kept = this.#alive?.size ?? 0;
    return { kept, lost: this.#expected - kept || undefined, problem };
  }

  /** Runs until the signal is aborted. Never rejects, so that no failure stops the receiving. */
  async run(signal: AbortSignal): Promise<void> {
    const renew = (): Promise<void> => this.#maintainStandby(signal);
    const follow = (): Promise<void> => this.#followSource();
    await Promise.all([
      this.#poll("could not keep the primary's leases alive at the standby", renew, signal),
      this.#poll('could not find out which leases have ended at the primary', follow, signal),
    ]);
    this.#disconnect();
  }

  get #isNeeded(): boolean {
    const isEmpty = this.#alive?.size === 0 && this.#ended.length === 0;
    return !isEmpty && this.#options.isSuspended?.() !== true;
  }

  async #poll(failure: string, work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    let failures = 0;
    const attempt = async (): Promise<void> => {
      try {
        if (failures > 0) await pause(backoffMs(failures, BACKOFF), signal);
        await orAborted(work(), signal);
        failures = 0;
        this.#problems.delete(failure);
      } catch (error) {
        if (signal.aborted) return;
        if (++failures === 1) this.#options.logger.warn({ reason: errorText(error) }, failure);
        this.#problems.set(failure, `${failure}: ${errorText(error)}`);
      }
    };
    await repeat(attempt, POLL_MS, signal);
  }

  async #followSource(): Promise<void> {
    if (!(this.#isNeeded && this.#alive?.size)) return;
    for (const id of await this.#options.findEnded(this.#alive)) {
      if (!this.#alive.delete(id)) continue;
      this.#ended.push(id);
      this.#expected -= 1;
    }
  }

  async #maintainStandby(signal: AbortSignal): Promise<void> {
    if (!this.#isNeeded) return this.#disconnect();
    const client = await this.#connect(signal);
    try {
      const found = this.#alive === undefined && (await this.#options.list(client));
      if (found) {
        this.#alive = new Set(found);
        this.#expected = this.#alive.size;
      }
      try {
        this.#proof = await this.#options.prove(client);
      } finally {
        if (!signal.aborted) this.#startRenewing(client);
      }
      await this.#revokeEnded(client);
    } catch (error) {
      this.#isBroken = true;
      throw error;
    }
    if (this.#renewer?.isFailing) throw new Error(`${client.endpoint} does not answer keepalives`);
  }

  /** A connection that has failed keeps sending keepalives until another replaces it. */
  async #connect(signal: AbortSignal): Promise<EtcdClient> {
    if (this.#connection !== undefined && !this.#isBroken) return this.#connection.client;
    const connection = await this.#options.connect();
    this.#disconnect();
    if (signal.aborted) connection[Symbol.dispose]();
    signal.throwIfAborted();
    this.#connection = connection;
    this.#isBroken = false;
    return connection.client;
  }

  #startRenewing(client: EtcdClient): void {
    if (this.#alive === undefined) return;
    const { logger } = this.#options;
    const isAllowed = (): boolean => this.#isNeeded && this.#proof !== 'over';
    this.#renewer ??= new Renewer({ client, leases: this.#alive, isAllowed, logger });
  }

  /** After a failover that this instance has missed, these leases would be production's. */
  async #revokeEnded(client: EtcdClient): Promise<void> {
    const { mayRevoke, prove } = this.#options;
    while (this.#ended.length > 0 && typeof this.#proof !== 'string' && this.#isNeeded) {
      const writer = this.#proof.writer(client);
      const group = this.#ended.slice(0, REVOKES_PER_PROOF);
      await inParallel(group, REVOKES_PER_PROOF, async id => {
        if ((await mayRevoke?.(client, id)) !== false) await revokeLease(writer, id);
      });
      this.#ended.splice(0, group.length);
      this.#proof = await prove(client);
    }
  }

  #disconnect(): void {
    this.#renewer?.[Symbol.dispose]();
    this.#connection?.[Symbol.dispose]();
    this.#renewer = this.#connection = undefined;
  }
}
