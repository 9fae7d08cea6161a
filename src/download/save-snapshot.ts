import { randomUUID } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { startTask } from '../base/tasks.ts';
import { diskSpaceShortage, makeDirectory } from '../base/util/files.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { pause } from '../base/util/pause.ts';
import { isGzipRefused } from '../etcd/client/compression.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import { RECEIVING_PREFIX } from '../storage/snapshot/pending-snapshots.ts';
import type { DatabaseSizes } from './database-sizes.ts';
import { type Choice, GzipProbe, LinkProbe } from './link-probe.ts';
import { SnapshotStalled, streamSnapshot } from './snapshot-stream.ts';
import { type TransferSample, transferAbortReason } from './transfer-limit.ts';
import type { TransferPolicy } from './transfer-policy.ts';

const QUOTA_POLL_MS = 1_000;
/** Chunks arrive 32 KB at a time, and are buffered up to this size for the disk. */
const WRITE_BYTES = 4 * 1024 * 1024;
const STALLED_MS = 20_000;
/** How often a stalled download starts again on a new connection, before it fails. */
const MAX_RESTARTS = 2;

export interface SaveOptions {
  readonly client: EtcdClient;
  readonly sizes: Pick<DatabaseSizes, 'read'>;
  /** The snapshot directory. The next start removes unfinished files from it. */
  readonly dir: string;
  /** The disk space that the snapshot must leave free, in place of the usual reserve. */
  readonly reserveBytes?: number | undefined;
  readonly policy: TransferPolicy;
  /** Called with the bytes received so far, and the total. The count falls after a restart. */
  readonly onProgress?: (bytes: number, totalBytes: number) => void;
  /** Called with the ID of the member that sends the snapshot, and again after a restart. */
  readonly onMember?: (id: bigint) => void;
  /** For an operation that cannot wait: it fails with this error instead of starting again. */
  readonly stall?: { readonly timeoutMs: number; readonly error: SyncerError };
  readonly signal: AbortSignal;
}

interface Method {
  readonly isGzip: boolean;
  /** The download ends as soon as its probe prefers the other encoding. */
  readonly newProbe?: () => LinkProbe | GzipProbe;
  /** True if it also ends when the probe prefers this one. */
  readonly onlyMeasures?: boolean;
}

/** Ends a download with the result of its measurement. */
export class Measured extends Error {
  readonly choice: Choice;
  /** What the download has reached, in bytes per second. */
  readonly rate: number;

  constructor(choice: Choice, rate: number) {
    super(choice === 'gzip' ? 'the link is the limit' : 'gzip is slower');
    this.choice = choice;
    this.rate = rate;
  }
}

/**
 * Downloads a snapshot from a member, as `etcdctl snapshot save` does, and returns its path. It uses
 * gzip as the policy says, and falls back to a plain transfer if that is faster or the member
 * refuses gzip.
 *
 * A member cannot reuse freed pages while it sends a snapshot, so its database grows with every
 * write. The transfer is aborted with SOURCE_SPACE before the database nears its quota. Throws
 * SNAPSHOT_WRITE if the file cannot be written.
 */
export async function saveSnapshot(options: SaveOptions): Promise<string> {
  const { policy, stall } = options;
  const { compression, logger } = policy;
  let gzipRate: number | undefined;
  const measuring = { isGzip: false, newProbe: () => new LinkProbe(policy.isLocal, gzipRate) };
  let method: Method = compression === 'auto' ? measuring : { isGzip: compression === 'on' };
  for (let restarts = 0; ;) {
    try {
      return await download(options, method);
    } catch (error) {
      const reason = errorText(error);
      if (error instanceof Measured && method.isGzip) {
        logger.info(`${reason}, downloading the snapshot again without it`);
        // The link itself may have slowed down, which the next measurement shows.
        [method, gzipRate] = [measuring, error.rate];
      } else if (error instanceof Measured) {
        logger.info(`${reason}, downloading the snapshot again with gzip`);
        // The second choice of gzip is final, so that the download ends.
        method = gzipRate === undefined ? gzipAgainst(error.rate) : { isGzip: true };
      } else if (method.isGzip && isGzipRefused(error)) {
        logger.info({ reason }, 'the member refuses gzip, downloading the snapshot without it');
        method = { isGzip: false };
      } else if (!(error instanceof SnapshotStalled)) throw error;
      else if (stall !== undefined || restarts === MAX_RESTARTS) throw stall?.error ?? error;
      else {
        logger.warn({ reason }, 'the snapshot download has stalled, starting again');
        restarts += 1;
      }
    }
  }
}

/**
 * Like `saveSnapshot`, but tries only once, and only with gzip. Throws `Measured` if a transfer at
 * `plainRate`, in bytes per second, would be faster.
 */
export function saveGzipSnapshot(options: SaveOptions, plainRate = 0): Promise<string> {
  return download(options, gzipAgainst(plainRate));
}

/** Downloads the start of a snapshot. Returns its rate if the whole would arrive sooner in gzip. */
export async function probeLink(options: SaveOptions): Promise<number | undefined> {
  const newProbe = (): LinkProbe => new LinkProbe(options.policy.isLocal);
  try {
    await rm(await download(options, { isGzip: false, newProbe, onlyMeasures: true }));
    return undefined;
  } catch (error) {
    if (error instanceof Measured) return error.choice === 'gzip' ? error.rate : undefined;
    throw error;
  }
}

function gzipAgainst(plainRate: number): Method {
  return { isGzip: true, newProbe: () => new GzipProbe(plainRate) };
}

async function download(options: SaveOptions, method: Method): Promise<string> {
  const { dir, signal } = options;
  const endpoint = await orAborted(options.client.selectEndpoint(), signal);
  // Other calls do not queue behind the snapshot, and closing the connection frees the member at once.
  using client = options.client.onNewConnection(endpoint);
  const file = join(dir, `${RECEIVING_PREFIX}${randomUUID()}.db`);
  const quotaAbort = new AbortController();
  const combined = AbortSignal.any([signal, quotaAbort.signal]);
  const received = { bytes: 0 };
  const { header, dbSize } = await orAborted(client.status(), signal);
  const memberId = toId(header?.member_id);
  options.onMember?.(memberId);
  const watching = watchQuota(options, memberId, received, combined)
    .then(reason => quotaAbort.abort(reason))
    // It rejects only when the signal is aborted.
    .catch(() => undefined);
  try {
    await makeDirectory(dir);
    const shortage = await diskSpaceShortage(dir, Number(dbSize ?? 0), options.reserveBytes);
    if (shortage !== undefined) throw new SyncerError('SNAPSHOT_WRITE', `${dir}: ${shortage}`);
    // A stream that opens the file itself may create it after a failure has removed it.
    const out = (await open(file, 'wx', 0o600)).createWriteStream({ highWaterMark: WRITE_BYTES });
    await pipeline(snapshotChunks({ ...options, client, signal: combined }, method, received), out);
    return file;
  } catch (error) {
    await rm(file, { force: true });
    combined.throwIfAborted();
    if (error instanceof SyncerError || error instanceof Measured) throw error;
    const text = `${file}: ${errorText(error)}`;
    throw new SyncerError('SNAPSHOT_WRITE', text, { file }, { cause: error });
  } finally {
    quotaAbort.abort();
    await watching;
  }
}

/** Yields the bytes of the database as they arrive, followed by its hash. */
async function* snapshotChunks(
  { client, policy, onProgress, stall, signal }: SaveOptions,
  { isGzip, newProbe, onlyMeasures }: Method,
  received: { bytes: number },
): AsyncGenerator<Uint8Array> {
  const { limiter } = policy;
  const probe = newProbe?.();
  using task = startTask(`downloading a snapshot${isGzip ? ' with gzip' : ''}`, 'bytes');
  const stalledMs = stall?.timeoutMs ?? STALLED_MS;
  for await (const chunk of streamSnapshot(client, { isGzip, limiter, stalledMs, signal })) {
    // The first chunk also waits for the member to commit its database.
    const waitedMs = received.bytes === 0 ? 0 : chunk.waitedMs;
    received.bytes += chunk.blob.length;
    const totalBytes = received.bytes + chunk.remainingBytes;
    task.report(received.bytes, totalBytes);
    onProgress?.(received.bytes, totalBytes);
    const choice = probe?.add(chunk.blob, waitedMs, totalBytes);
    if (probe && choice && (onlyMeasures || isGzip !== (choice === 'gzip')))
      throw new Measured(choice, probe.rate);
    yield chunk.blob;
  }
}

/**
 * Monitors the member's quota, and resolves with the error that aborts the transfer. Rejects when
 * the signal is aborted.
 */
async function watchQuota(
  { sizes }: SaveOptions,
  memberId: bigint,
  received: { readonly bytes: number },
  signal: AbortSignal,
): Promise<SyncerError> {
  const samples: TransferSample[] = [];
  for (;;) {
    const [size] = await orAborted(sizes.read([{ id: memberId, clientUrls: [] }]), signal);
    const atMs = performance.now();
    if (size !== undefined) samples.push({ atMs, receivedBytes: received.bytes, size });
    const reason = transferAbortReason(samples, atMs);
    if (reason !== undefined) {
      const text = `aborted the snapshot of member ${memberId.toString(16)}: ${reason}`;
      return new SyncerError('SOURCE_SPACE', text);
    }
    await pause(QUOTA_POLL_MS, signal);
  }
}
