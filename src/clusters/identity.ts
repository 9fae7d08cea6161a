import { isDeepStrictEqual } from 'node:util';
import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { SerialQueue } from '../base/util/serial-queue.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import type { AtomicFile } from '../storage/data-dir/atomic-file.ts';
import type { StoredClusterIds } from '../storage/data-dir/cluster-ids.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import { type Answer, type Choice, chooseCluster, storedIdOf } from './choose-cluster.ts';

/** How long new clients skip the endpoints that another client has just had to skip. */
const DETOUR_MS = 10_000;

/** What a process knows about the cluster behind one list of endpoints. All its clients share this. */
export class Identity {
  readonly endpoints: readonly string[];
  /** Undefined until an endpoint has answered, unless the data directory has it. */
  clusterId: bigint | undefined;
  /** The endpoints of members whose data is wrong. */
  avoided: readonly string[] = [];
  /** Each endpoint's last answer, which is kept while it is down. */
  readonly #answers = new Map<string, Answer>();
  #detour: { readonly endpoint: string; readonly untilMs: number } | undefined;

  constructor(endpoints: readonly string[], clusterId: bigint | undefined) {
    this.endpoints = endpoints;
    this.clusterId = clusterId;
  }

  /** In the order of the endpoints. */
  get answers(): readonly Answer[] {
    return this.endpoints.flatMap(endpoint => this.#answers.get(endpoint) ?? []);
  }

  get foreign(): readonly Answer[] {
    if (this.clusterId === undefined) return [];
    return this.answers.filter(({ clusterId }) => clusterId !== 0n && clusterId !== this.clusterId);
  }

  /** The endpoint at which a new client should start, if not at the first. */
  get detour(): string | undefined {
    return performance.now() < (this.#detour?.untilMs ?? 0) ? this.#detour?.endpoint : undefined;
  }

  takeDetour(endpoint: string): void {
    this.#detour = { endpoint, untilMs: performance.now() + DETOUR_MS };
  }

  /** An answer without an ID does not replace one that has it. */
  record(answer: Answer): void {
    if (answer.clusterId !== 0n || !this.#answers.has(answer.endpoint))
      this.#answers.set(answer.endpoint, answer);
  }

  /** Adopts a proven new primary. An endpoint that is down will lead there too when it returns. */
  succeed(answer: Answer): void {
    this.#answers.clear();
    this.record(answer);
    this.clusterId = answer.clusterId;
  }

  /** Adopts the cluster that these answers identify, if they identify one. */
  choose(answers: readonly Answer[], known: bigint | undefined = this.clusterId): Choice {
    const choice = chooseCluster(this.endpoints, answers, known);
    if (choice.kind === 'cluster') this.clusterId = choice.clusterId;
    return choice;
  }
}

/** The identities of a pair's clusters, and the file that keeps their IDs for commands and restarts. */
export class Identities {
  static readonly #byDataDir = new WeakMap<DataDir, Identities>();
  readonly #file: AtomicFile<StoredClusterIds>;
  readonly #byEndpoints = new Map<string, Identity>();
  readonly #writes = new SerialQueue();
  #stored: StoredClusterIds = {};
  /** False after a failed write, which the next `store` repeats. */
  #isSaved = true;
  #loading: Promise<void> | undefined;

  /** Every configuration that is derived from one set of options gets the same object. */
  static of({ root }: DataDir): Identities {
    return Identities.#byDataDir.getOrInsertComputed(root, () => new Identities(root.clusterIds));
  }

  private constructor(file: AtomicFile<StoredClusterIds>) {
    this.#file = file;
  }

  /** Never rejects: a command may run as a user who cannot read the data directory. */
  load(logger: Logger): Promise<void> {
    this.#loading ??= this.#file.read().then(
      stored => this.#apply(stored ?? {}),
      error => logger.debug({ reason: errorText(error) }, 'ignoring the stored cluster IDs'),
    );
    return this.#loading;
  }

  at(endpoints: readonly string[]): Identity {
    const create = (): Identity => new Identity(endpoints, storedIdOf(endpoints, this.#stored));
    return this.#byEndpoints.getOrInsertComputed(endpoints.join(), create);
  }

  /** Unlike an identity's ID, it does not follow a cluster that has taken every endpoint. */
  storedIdAt(endpoints: readonly string[]): bigint | undefined {
    return storedIdOf(endpoints, this.#stored);
  }

  /** The ID that was stored for an option, even if that now lists other endpoints. */
  storedIdFor(side: OptionPrefix): bigint | undefined {
    const id = this.#stored[side]?.cluster_id;
    return id === undefined ? undefined : BigInt(`0x${id}`);
  }

  /** Takes effect in this process even if it throws DATA_DIR. */
  async store(side: OptionPrefix, endpoints: readonly string[], clusterId: bigint): Promise<void> {
    const cluster = { cluster_id: clusterId.toString(16), endpoints };
    if (this.#isSaved && isDeepStrictEqual(cluster, this.#stored[side])) return;
    this.#apply({ ...this.#stored, [side]: cluster });
    await this.#writes.run(async () => {
      this.#isSaved = false;
      await this.#file.write(this.#stored);
      this.#isSaved = true;
    });
  }

  #apply(stored: StoredClusterIds): void {
    for (const identity of this.#byEndpoints.values()) {
      const clusterId = storedIdOf(identity.endpoints, stored);
      if (clusterId !== undefined && clusterId !== storedIdOf(identity.endpoints, this.#stored))
        identity.clusterId = clusterId;
    }
    this.#stored = stored;
  }
}

/** Returns a side's endpoints, without those that were last seen to belong to another cluster. */
export function ownEndpoints<S extends OptionPrefix>(
  side: S,
  config: Pick<Config, 'dataDir' | `${S}Endpoints`>,
): readonly string[] {
  const { endpoints, foreign } = Identities.of(config.dataDir).at(config[`${side}Endpoints`]);
  return endpoints.filter(url => !foreign.some(({ endpoint }) => endpoint === url));
}
