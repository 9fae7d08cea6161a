import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { repeat } from '../../base/util/pause.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import { decodePrimaryRecord, primaryKey } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import type { OldSourceStatus } from '../../status/old-source-status.ts';
import { readVersions } from '../conflicts/primary.ts';
import { isSame, type Version } from '../conflicts/verdict.ts';
import type { Journal } from '../journal.ts';
import type { PromotedCluster } from '../promoted-writes.ts';
import { Budget, type MemberSize, type RewriteOptions, rewriteKeys } from './rewrite-key.ts';
import { addRewrites, loadRewrites } from './rewrites.ts';

const POLL_MS = 1_000;
const BATCH_KEYS = 1_024;
const LINE = z.object({ type: z.string(), key_base64: z.string() });

/** What a mode knows about the watches at its promoted cluster. */
export interface PromotedWatches {
  /** True if the promotion has let the old source's watches continue. */
  readonly haveContinued: (client: EtcdClient) => Promise<boolean>;
  readonly readSizes: (client: EtcdClient) => Promise<readonly MemberSize[]>;
}

interface Promotion extends PromotedCluster {
  /** The old source's. */
  readonly clusterId: bigint;
  readonly watches: PromotedWatches;
}

/** The keys that some of the journal's lines name, each with whether one of those is a put. */
interface Batch {
  readonly keys: Map<ByteString, boolean>;
  /** The journal's length up to the last of those lines, in bytes. */
  end: number;
}

/**
 * After a promotion without a compaction, watchers may hold changes that only the old source has.
 * As the journal receives those, this rewrites their keys at the promoted cluster.
 *
 * The cluster itself shows which keys are done, so a restarted process or another instance simply
 * reads the journal from its start.
 */
export class WatcherCorrector implements Disposable {
  readonly #context: Context;
  readonly #promotion: Promotion;
  readonly #journal: () => Journal | undefined;
  readonly #stopped = new AbortController();
  #state: 'waiting' | 'correcting' | 'needless' = 'waiting';
  #budget: Budget | undefined;
  /** The journal's length up to which its keys are done, in bytes. */
  #done = 0;
  #hasLeftKeys = false;
  #lastFailure: string | undefined;

  constructor(context: Context, promotion: Promotion, journal: () => Journal | undefined) {
    this.#context = context;
    this.#promotion = promotion;
    this.#journal = journal;
    void repeat(() => this.#poll(), POLL_MS, this.#stopped.signal);
  }

  get status(): OldSourceStatus['watchers'] {
    const progress = this.#journal()?.progress;
    if (this.#state !== 'correcting' || progress === undefined) return undefined;
    if (this.#hasLeftKeys || progress.gaps.length > 0) return 'incomplete';
    return this.#done < progress.bytes ? 'correcting' : 'corrected';
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #poll(): Promise<void> {
    const journal = this.#journal();
    const { openRevision, openPromoted, watches } = this.#promotion;
    if (journal === undefined || openRevision === undefined || !this.#isDue(journal)) return;
    try {
      using access = await openPromoted();
      const { client } = access;
      if (this.#state === 'waiting')
        this.#state = (await watches.haveContinued(client)) ? 'correcting' : 'needless';
      if (this.#state === 'needless') return;
      this.#budget ??= new Budget(await watches.readSizes(client));
      const { writer, guard } = await this.#askGate(client);
      // A batch is finished even after a stop, so that its rewrites are listed.
      const { signal } = new AbortController();
      const options = { client, writer, guard, upTo: openRevision, budget: this.#budget, signal };
      for await (const batch of this.#batches(journal)) {
        if (!(this.#isDue(journal) && (await this.#correct(batch, options)))) return;
        this.#done = batch.end;
      }
    } catch (error) {
      const reason = errorText(error);
      if (reason !== this.#lastFailure && !this.#stopped.signal.aborted)
        this.#context.logger.warn({ reason }, 'could not correct the watchers yet');
      this.#lastFailure = reason;
    }
  }

  #isDue({ progress }: Journal): boolean {
    const isOver =
      this.#stopped.signal.aborted || progress.isStandby || !this.#promotion.isCurrent();
    return !isOver && this.#state !== 'needless' && this.#done < progress.bytes;
  }

  /** Another process may make the cluster a standby again, which could forward writes to the source. */
  async #askGate(client: EtcdClient): Promise<Required<Pick<RewriteOptions, 'writer' | 'guard'>>> {
    const { checkpointPrefix } = this.#context.config;
    const primary = toId((await client.status()).header?.cluster_id);
    const key = primaryKey(checkpointPrefix, { primary, standby: this.#promotion.clusterId });
    const [row] = (await client.range({ key: fromByteString(key) })).kvs;
    const record = decodePrimaryRecord(row?.value ?? EMPTY_BYTES);
    const isPrimary = record?.primary === primary && !record.isAtStandby;
    const evidence = { kind: 'key-rewrite', clusterId: primary, isPrimary } as const;
    const writer = requirePermit(evidence, 'DEST_NOT_PRIMARY').writer(client);
    return { writer, guard: { key, revision: toNumber(row?.mod_revision) } };
  }

  async *#batches(journal: Journal): AsyncGenerator<Batch> {
    const { config } = this.#context;
    const [filter, ownKeys] = [keyFilterOf(config), utf8ToByteString(config.checkpointPrefix)];
    let batch: Batch = { keys: new Map(), end: this.#done };
    for await (const { text } of journal.lines(this.#done)) {
      const { type, key_base64 } = LINE.parse(JSON.parse(text));
      const key = filter.map(toByteString(Buffer.from(key_base64, 'base64')));
      if (key !== undefined && !key.startsWith(ownKeys))
        batch.keys.set(key, type === 'put' || batch.keys.get(key) === true);
      batch.end += Buffer.byteLength(text);
      if (batch.keys.size < BATCH_KEYS) continue;
      yield batch;
      batch = { keys: new Map(), end: batch.end };
    }
    yield batch;
  }

  /** Returns false if the batch has to be repeated. */
  async #correct({ keys }: Batch, options: RewriteOptions): Promise<boolean> {
    const known = await loadRewrites(this.#context, options.upTo);
    const made: number[] = [];
    const unlisted = new Map<ByteString, Version>();
    let isDone = true;
    for (const [key, result] of await rewriteKeys([...keys.keys()], options)) {
      if (result.kind === 'rewritten') made.push(result.revision);
      else if (result.kind === 'overtaken') isDone = false;
      else if (result.kind !== 'newer')
        this.#hasLeftKeys ||= result.kind === 'withheld' || keys.get(key) === true;
      else if (!known.has(result.found.modRevision)) unlisted.set(key, result.found);
    }
    const recognized = await recognizeRewrites(unlisted, options);
    // A failback deletes this direction's files at once.
    if (made.length + recognized.length > 0 && this.#promotion.isCurrent())
      await addRewrites(this.#context.config.dataDir.oldSource, options.upTo, made, recognized);
    return isDone;
  }
}

/** Returns the revisions of another instance's work, or of a process that died before it had listed it. */
async function recognizeRewrites(
  keys: ReadonlyMap<ByteString, Version>,
  options: RewriteOptions,
): Promise<readonly number[]> {
  const revisions: number[] = [];
  const compare = (key: ByteString, before: Version | undefined): void => {
    const found = keys.get(key);
    if (found === undefined || found.createRevision !== before?.createRevision) return;
    if (found.version === before.version + 1 && isSame(before, found))
      revisions.push(found.modRevision);
  };
  await readVersions(options, [...keys.keys()], compare, options.upTo).catch((error: unknown) => {
    if (!isEtcdError(error, 'has been compacted')) throw error;
  });
  return revisions;
}
