import { join } from 'node:path';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { withTask } from '../../base/tasks.ts';
import { required } from '../../base/util/required.ts';
import { VERSION } from '../../base/version.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { periodsOf } from '../../history/archive/catalog.ts';
import type { SliceHeader } from '../../history/archive/format/header.ts';
import type { Identity } from '../../history/archive/format/keys.ts';
import { identitiesFor } from '../../history/archive/format/slice.ts';
import { type Archive, readArchive } from '../../history/archive/read/archived-timelines.ts';
import { listLocalTimelines } from '../../history/archive/ship/local.ts';
import type { Store } from '../../history/archive/stores/store.ts';
import { checkObjects, firstUnproven } from '../../history/archive/upkeep/check-objects.ts';
import { currentBase } from '../../history/archive/upkeep/damage.ts';
import { confirmKeys } from '../../history/archive/upkeep/key-use.ts';
import { storedTimeline } from '../../history/replay/stored-timeline.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import type { Workspace } from '../../history/replay/workspace.ts';
import { restore } from '../../history/restore/restore.ts';
import { compareWithPrimary } from '../proof/compare.ts';
import {
  type ArchiveReport,
  type Evidence,
  type Problem,
  type ProblemKind,
  resultAfter,
} from './report.ts';
import { whyStale } from './staleness.ts';

export interface ArchiveCheckOptions {
  readonly store: Store;
  /** Without any, an encrypted archive's data is restored from the local history instead. */
  readonly identities: readonly Identity[];
  /** Returns a client of the primary, or throws ARCHIVE_REFUSED if that is another cluster. */
  readonly connect: (clusterId: bigint) => Promise<EtcdClient>;
  /** How long to wait for a slice that is due. */
  readonly waitMs: number;
  readonly workspace: Workspace;
}

/**
 * Restores the archive's newest moment, compares it with the primary, and checks the stored objects.
 * A failed step becomes a problem in the report, and the steps that do not need it still run.
 */
export async function checkArchive(
  context: Context,
  options: ArchiveCheckOptions,
): Promise<ArchiveReport> {
  const [started_at, startedMs] = [new Date().toISOString(), performance.now()];
  const check = new ArchiveCheck(context, options);
  await check.run();
  return {
    result: resultAfter(check.problems),
    url: options.store.url,
    etcd_syncer_version: VERSION,
    started_at,
    seconds: Math.round(performance.now() - startedMs) / 1_000,
    ...check.evidence,
    problems: check.problems,
  };
}

class ArchiveCheck {
  readonly evidence: Evidence = {};
  readonly problems: Problem[] = [];
  readonly #context: Context;
  readonly #options: ArchiveCheckOptions;
  readonly #signal: AbortSignal;

  constructor(context: Context, options: ArchiveCheckOptions) {
    this.#context = context;
    this.#options = options;
    this.#signal = options.workspace.signal;
  }

  async run(): Promise<void> {
    const { store, identities, workspace, connect } = this.#options;
    const onDamage = (text: string): void => this.#add('damaged', 'ARCHIVE_DAMAGED', text);
    const archive = await this.#try(() => readArchive(store, { identities, workspace, onDamage }));
    if (archive === undefined) return;
    const head = required(archive.catalog.ends.at(-1), "the archive's newest slice");
    const { cluster, number, id, time_ms } = head;
    this.evidence.cluster_id = cluster.toString(16);
    this.evidence.periods = periodsOf(archive.catalog);
    this.evidence.newest_slice = { number, id, time: new Date(time_ms).toISOString() };

    using client = await this.#try(() => connect(cluster));
    const isReadable = client !== undefined && (await this.#try(() => this.#readRevision(client)));
    // The comparison comes first, because the primary may compact the revision at any time.
    const file = await this.#try(() => this.#restore(archive, head));
    if (isReadable && file) await this.#try(() => this.#compare(file, head, client));
    await this.#try(() => this.#checkObjects(archive));
    if (isReadable && file) await this.#try(() => this.#requireProgress(head));
  }

  async #readRevision(client: EtcdClient): Promise<true> {
    const key = utf8ToByteString(this.#context.config.checkpointPrefix);
    this.evidence.primary_revision = (await readHeader(client, key)).revision;
    return true;
  }

  /** Returns the file's path. */
  async #restore({ timelines, catalog }: Archive, head: SliceHeader): Promise<string> {
    const { store, identities, workspace } = this.#options;
    const newest = required(timelines.at(-1), 'a timeline');
    if (newest.gapError !== undefined) throw newest.gapError;
    if (currentBase(catalog) === undefined) {
      const text =
        'the newest moment cannot be restored, because of damage that the service has found';
      throw new SyncerError('ARCHIVE_DAMAGED', text);
    }
    const isLocal = identities.length === 0 && head.keys.length > 0;
    const timeline = isLocal ? await this.#findLocalCopy(head) : newest;
    const out = join(workspace.dir, 'restored.db');
    // A base that was downloaded from the primary may be ahead of the slices.
    const target = { kind: 'index', at: Math.max(head.last, timeline.start.index) } as const;
    const { revision, keys, bytes } = await withTask('restoring the archive', () =>
      restore([timeline], { target, out, workspace }),
    );
    const used = isLocal ? [] : identitiesFor(head, identities);
    this.evidence.restored = {
      from: isLocal ? 'local-history' : 'archive',
      timeline: head.timeline,
      revision,
      keys,
      bytes,
      decrypted_with: used.map(({ fingerprint }) => fingerprint),
    };
    await confirmKeys(store, used, this.#signal).catch((error: unknown) => {
      const { code, message } = toSyncerError(error);
      this.#context.logger.warn(
        { code },
        `could not tell the service that the key works: ${message}`,
      );
    });
    return out;
  }

  /** Every learner has the same entries at the same indexes, while each watch numbers its own. */
  async #findLocalCopy({ writer, cluster, source }: SliceHeader): Promise<Timeline> {
    const all = await listLocalTimelines(this.#context.config.dataDir.timelines);
    const usable = all.filter(({ bases }) => bases.length > 0);
    const local =
      usable.find(each => each.writer === writer) ??
      usable.findLast(({ clusterId }) => source === 'raft' && clusterId === cluster);
    if (local !== undefined) return storedTimeline(local);
    const text =
      'the archive is encrypted, and this host has no local history of it: pass its private key as --archive-identity, or run the check on the host of the service that writes it';
    throw new SyncerError('ARCHIVE_KEY', text);
  }

  async #compare(file: string, { source }: SliceHeader, client: EtcdClient): Promise<void> {
    const { logger } = this.#context;
    const options = { file, source, client, logger, signal: this.#signal };
    this.evidence.comparison = await compareWithPrimary(options);
    const { result, reason = '' } = this.evidence.comparison;
    if (result !== 'equal') this.#add(result, 'ARCHIVE_PROOF', reason);
  }

  async #checkObjects({ catalog }: Archive): Promise<void> {
    const range = { readFrom: firstUnproven(catalog) };
    const checked = await checkObjects(this.#options.store, catalog, range, this.#signal);
    const { damaged: _damaged, newestStoredMs: _storedMs, ...objects } = checked;
    this.evidence.objects = objects;
    for (const { reason } of objects.faults) this.#add('damaged', 'ARCHIVE_DAMAGED', reason);
  }

  async #requireProgress(head: SliceHeader): Promise<void> {
    const { store, waitMs } = this.#options;
    const { primary_revision = 0, restored } = this.evidence;
    const lacks = primary_revision > (restored?.revision ?? 0) ? primary_revision : undefined;
    const intervalMs = this.#context.config.archiveInterval * 1_000;
    const text = await whyStale(store, head, { lacks, intervalMs, waitMs }, this.#signal);
    if (text !== undefined) this.#add('stale', 'ARCHIVE_PROOF', text);
  }

  async #try<T>(step: () => Promise<T>): Promise<T | undefined> {
    try {
      return await step();
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!(error instanceof SyncerError)) throw error;
      const { code, message, details } = error;
      const kind = code === 'ARCHIVE_DAMAGED' ? 'damaged' : 'not-confirmed';
      this.#add(details.isOtherCluster === true ? 'other-cluster' : kind, code, message);
      return undefined;
    }
  }

  #add(kind: ProblemKind, code: string, text: string): void {
    // The restore and the check of the objects may find the same fault, which the former says more about.
    if (this.problems.some(each => each.text.includes(text))) return;
    this.problems.push({ kind, code, text: text.replaceAll('\n', ' ') });
  }
}
