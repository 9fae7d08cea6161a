import { isUnreachable } from '../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import { firstAnswering } from '../base/net/paths.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { Condition } from '../base/util/condition.ts';
import { clusterMismatch } from '../etcd/client/cluster-identity.ts';
import type { EndpointSearch, EndpointSelector } from '../etcd/client/endpoint-selection.ts';
import { isEtcdError, sideCode } from '../etcd/client/grpc-errors.ts';
import { askEndpoint } from './ask-endpoint.ts';
import { type Answer, clusterIdsIn, unaccountedFor } from './choose-cluster.ts';
import type { Identity } from './identity.ts';
import { describeAbsent, describeMixed } from './messages.ts';

/**
 * How long a survey waits for the other endpoints after the first answer: briefly if they are that
 * cluster's members, and otherwise long enough for a TLS handshake with a distant site.
 */
const STRAGGLER_MS = { listed: 250, unlisted: 1_500 };

export interface SelectorOptions {
  readonly identity: () => Identity;
  readonly tls: TlsSource;
  readonly side: Side;
  /** The option that lists the endpoints. */
  readonly flag: string;
  /** If set, no other cluster is accepted, not even one that has replaced it at every endpoint. */
  readonly clusterId: bigint | undefined;
  /** True if the answering cluster can be shown to be the pair's. Asked only for a mixed list. */
  readonly isOwn: (answer: Answer) => Promise<boolean>;
  /** True if the answering cluster has replaced the expected one by a failover. */
  readonly isSuccessor: (answer: Answer, expectedId: bigint) => Promise<boolean>;
}

/** Finds the endpoints at which a client reaches its cluster, and no other. */
export class Selector implements EndpointSelector {
  readonly #options: SelectorOptions;

  constructor(options: SelectorOptions) {
    this.#options = options;
  }

  /** Whatever answers at a cluster's only endpoint is that cluster, or has replaced it. */
  get isNeeded(): boolean {
    const { identity, clusterId } = this.#options;
    return clusterId !== undefined || identity().endpoints.length > 1;
  }

  async select(candidates: readonly string[], search: EndpointSearch): Promise<string> {
    if (this.#expectedId === undefined) await this.#identify(search.signal);
    const found = new AbortController();
    const signal = AbortSignal.any([search.signal, found.signal]);
    const foreign: Answer[] = [];
    try {
      const endpoint = await firstAnswering(candidates, async candidate => {
        const answer = await this.#ask(candidate, { ...search, signal });
        if (this.#isExpected(answer.clusterId)) return;
        foreign.push(answer);
        throw this.#absent([answer]);
      });
      if (endpoint !== candidates[0]) this.#options.identity().takeDetour(endpoint);
      return endpoint;
    } catch (failures) {
      const [other] = foreign;
      const failure = mostTelling((failures as AggregateError).errors);
      if (other !== undefined && (await this.#adoptSuccessor(other))) return other.endpoint;
      if (other === undefined || isTelling(failure)) throw failure;
      const refusal = this.#refuseOrAdopt(other, foreign);
      if (refusal !== undefined) throw refusal;
      return other.endpoint;
    } finally {
      found.abort();
    }
  }

  check(endpoint: string, clusterId: bigint): SyncerError | undefined {
    if (clusterId === this.#expectedId || !this.isNeeded) return undefined;
    const identity = this.#options.identity();
    const answer = { endpoint, clusterId, clientUrls: [] };
    identity.record(answer);
    const others = identity.answers.filter(each => each.clusterId === clusterId);
    return this.#refuseOrAdopt(answer, [answer, ...others]);
  }

  /** Asks all endpoints at once. Throws if none answers. */
  async survey(signal: AbortSignal): Promise<readonly Answer[]> {
    const { endpoints } = this.#options.identity();
    const ended = new AbortController();
    const search = { requiresLeader: false, signal: AbortSignal.any([signal, ended.signal]) };
    const answers: Answer[] = [];
    const errors: unknown[] = [];
    const progressed = new Condition();
    for (const endpoint of endpoints)
      void this.#ask(endpoint, search)
        .then(
          answer => answers.push(answer),
          error => errors.push(error),
        )
        .then(() => progressed.notify());
    const isComplete = (): boolean => answers.length + errors.length === endpoints.length;
    await progressed.until(() => isComplete() || answers.length > 0);
    const others = unaccountedFor(endpoints, answers).length === 0 ? 'listed' : 'unlisted';
    await progressed.until(isComplete, { timeoutMs: STRAGGLER_MS[others] });
    ended.abort();
    signal.throwIfAborted();
    if (answers.length === 0) throw mostTelling(errors);
    return endpoints.flatMap(endpoint => answers.find(each => each.endpoint === endpoint) ?? []);
  }

  get #expectedId(): bigint | undefined {
    return this.#options.clusterId ?? this.#options.identity().clusterId;
  }

  #isExpected(clusterId: bigint): boolean {
    return clusterId === 0n || clusterId === (this.#expectedId ?? clusterId);
  }

  /** Throws CONFIG_INVALID for a mixed list in which not exactly one cluster is the pair's. */
  async #identify(signal: AbortSignal): Promise<void> {
    const { identity, isOwn, flag } = this.#options;
    const answers = await this.survey(signal);
    const choice = identity().choose(answers);
    if (choice.kind === 'mixed') {
      const proofs = await Promise.all(answers.map(isOwn));
      const own = answers.filter((_, i) => proofs[i]);
      if (clusterIdsIn(own).length !== 1)
        throw new SyncerError('CONFIG_INVALID', describeMixed(answers, undefined, flag));
      identity().choose(own);
    }
  }

  async #ask(endpoint: string, search: EndpointSearch): Promise<Answer> {
    const { identity, tls, side } = this.#options;
    const answer = await askEndpoint(endpoint, { tls, side, ...search });
    identity().record(answer);
    return answer;
  }

  /** One of several gateways may have been lost with the old primary, so this needs no other endpoint. */
  async #adoptSuccessor(other: Answer): Promise<boolean> {
    const { identity, clusterId, isSuccessor } = this.#options;
    const expectedId = identity().clusterId;
    if (clusterId !== undefined || expectedId === undefined) return false;
    if (!(await isSuccessor(other, expectedId))) return false;
    identity().succeed(other);
    return true;
  }

  /** Returns undefined if the other cluster has replaced the expected one, and may be used instead. */
  #refuseOrAdopt(other: Answer, foreign: readonly Answer[]): SyncerError | undefined {
    const { identity, clusterId, side } = this.#options;
    if (identity().choose(foreign, this.#expectedId).kind !== 'cluster')
      return this.#absent(foreign);
    if (clusterId === undefined) return undefined;
    return clusterMismatch(other.endpoint, other.clusterId, clusterId, side);
  }

  #absent(foreign: readonly Answer[]): SyncerError {
    const { side, flag } = this.#options;
    const text = describeAbsent(foreign, this.#expectedId ?? 0n, flag);
    return new SyncerError(sideCode('DEST_UNREACHABLE', side), text);
  }
}

/** A missing leader or a rejected certificate says more than an endpoint that is down. */
function isTelling(error: SyncerError): boolean {
  return isEtcdError(error, 'etcdserver') || !isUnreachable(error.code);
}

function mostTelling(failures: readonly unknown[]): SyncerError {
  const errors = failures.map(failure => toSyncerError(failure));
  return errors.find(isTelling) ?? toSyncerError(errors[0]);
}
