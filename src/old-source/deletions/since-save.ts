import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { sourceFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { Saves } from '../../storage/saves/saves.ts';
import { readSummaryFile, SUMMARY, SUMMARY_FILE } from '../../storage/saves/summary.ts';
import { firstUncompacted } from '../conflicts/primary.ts';
import { MAX_REVISIONS } from '../read-history.ts';
import { beginDeletionLog, DELETIONS_FILE, readDeletionLog } from './deletion-log.ts';
import { recordDeletions } from './recorder.ts';

/** Recording transfers the primary's writes a second time, so it ends this long after a save. */
const RECORDING_MS = 24 * 3_600_000;
/** Of each kind of folder. An interrupted comparison leaves several. */
const NEWEST_SAVES = 4;

/** Keeps the evidence of recent saves current, so that a compaction before `undo --saved` does no harm. */
export class SaveRecorders {
  readonly #context: () => Context;
  /** By folder. */
  readonly #recorders = new Map<string, Promise<void>>();

  /** @param context returns the current direction's */
  constructor(context: () => Context) {
    this.#context = context;
  }

  /** Starts a recorder for each new save. They run until the signal is aborted. Never rejects. */
  async poll(signal: AbortSignal): Promise<void> {
    const context = { ...this.#context() };
    const { dataDir } = context.config;
    try {
      const folders = [
        ...(await dataDir.failbackFolders()).slice(0, NEWEST_SAVES),
        ...(await new Saves(dataDir).folders()).slice(0, NEWEST_SAVES),
      ];
      for (const folder of folders)
        if (!this.#recorders.has(folder)) await this.#consider(context, folder, signal);
    } catch (error) {
      context.logger.debug({ reason: errorText(error) }, 'could not look for new saves');
    }
  }

  async ended(): Promise<void> {
    await Promise.all(this.#recorders.values());
  }

  /** A save may be unfinished, or may not yet be of the current source, so each poll considers it again. */
  async #consider(context: Context, folder: string, signal: AbortSignal): Promise<void> {
    const { config, logger, recorderWatches } = context;
    const summaryPath = join(folder, SUMMARY_FILE);
    if (!existsSync(summaryPath)) return;
    const endMs = (await stat(summaryPath)).mtimeMs + RECORDING_MS;
    if (Date.now() >= endMs) return;
    const summary = decodeJson(SUMMARY, await readSummaryFile(folder));
    const { kind, changes, evidence, primary_id: primaryId } = summary ?? {};
    if (evidence === undefined || kind === 'catch-up' || (kind === 'failback' && changes === 0))
      return;
    const clusterId = await config.dataDir.clusterId();
    if (clusterId === undefined || clusterId.toString(16) !== primaryId) return;
    const path = join(folder, DELETIONS_FILE);
    const prefixes = sourceFilterOf(config).destinationPrefixes;
    const options = {
      path,
      resume: (client: EtcdClient) =>
        resume(client, path, prefixes[0] || FROM_KEY, evidence.earliest_fork),
      open: async () => {
        const client = await sourceCluster(context).connect({ clusterId });
        return { client, [Symbol.dispose]: () => client.close() };
      },
      prefixes,
      watches: recorderWatches,
      isWanted: () =>
        Date.now() < endMs &&
        existsSync(summaryPath) &&
        this.#context().config.sourceEndpoints.join() === config.sourceEndpoints.join(),
      logger,
    };
    const recording = recordDeletions(options, signal).then(() => {
      // The direction may have changed to this save's, as it does when a reversed mirror starts.
      if (!options.isWanted()) this.#recorders.delete(folder);
    });
    this.#recorders.set(folder, recording);
  }
}

/** A new log reaches back to the fork, or as far as the primary's history can be read. */
async function resume(
  client: EtcdClient,
  path: string,
  anyKey: ByteString,
  fork: number,
): Promise<number> {
  const log = await readDeletionLog(path);
  if (log !== undefined) return log.revision;
  const { revision } = await readHeader(client, anyKey);
  const wanted = Math.max(1, fork, revision - MAX_REVISIONS / 2);
  const after = await firstUncompacted(client, anyKey, wanted, revision);
  await beginDeletionLog(path, after);
  return after;
}
