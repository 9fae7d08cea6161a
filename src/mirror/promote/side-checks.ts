import type { ByteString } from '../../base/model/bytes.ts';
import { hasKubernetesKeys } from '../../client-apps/kubernetes.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { issueOf, type PromotionIssue } from '../../promotion/issues.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { hasRevisions } from '../guards/revisions.ts';
import { warnIfCompacted } from './kept-history.ts';
import { checkLeftovers } from './leftover-check.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';

type Retry = <T>(what: string, attempt: () => Promise<T>, signal: AbortSignal) => Promise<T>;

/** A promotion's checks of what the standby holds. readiness.ts checks how far it has got. */
export class SideChecks {
  readonly #context: Context;
  readonly #retry: Retry;
  #running: Promise<void> | undefined;
  #leftovers: string | undefined;
  #background: readonly (PromotionIssue | string)[] = [];
  #history: readonly string[] = [];

  constructor(context: Context, retry: Retry) {
    this.#context = context;
    this.#retry = retry;
  }

  get warnings(): readonly PromotionIssue[] {
    return [this.#leftovers ?? [], this.#background, this.#history].flat().map(issueOf);
  }

  /** Adds warnings that clients do not have to wait for. */
  collect(finding: Promise<readonly (PromotionIssue | string)[]> | undefined): void {
    this.#running = finding?.then(texts => {
      this.#background = texts;
    });
  }

  async finished(): Promise<void> {
    await this.#running;
  }

  /** For --skip-compaction, and false without it. Only a dry run fails if the standby is down. */
  async findKubernetes(
    request: PromotionRequest,
    { destination }: PromotionPipeline,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!request.skipCompaction) return false;
    const find = () => hasKubernetesKeys(destination.client, keyFilterOf(this.#context.config));
    return await (request.dryRun
      ? find()
      : this.#retry("search for Kubernetes' keys", find, signal));
  }

  async findLeftovers(
    request: PromotionRequest,
    { destination, storage }: PromotionPipeline,
    checkpointKey: ByteString,
    signal: AbortSignal,
  ): Promise<void> {
    const { client, filter } = destination;
    const states = { resolved: storage.state, confirmed: storage.state.confirmedReader };
    const options = { client, checkpointKey, filter, states, signal };
    this.#leftovers = await checkLeftovers(options, request);
  }

  /** For --skip-compaction. Only the raft source knows the source's compactions. */
  async readHistory(
    { destination, storage }: PromotionPipeline,
    signal: AbortSignal,
  ): Promise<void> {
    const { source } = this.#context.config;
    if (!hasRevisions(source)) return;
    const { compactRevision, revision } = storage.state.confirmedReader;
    const oldest = source === 'raft' ? Math.max(1, compactRevision) : revision + 1;
    const check = () => warnIfCompacted(this.#context, destination.client, oldest);
    this.#history = await this.#retry("check the standby's history", check, signal);
  }
}
