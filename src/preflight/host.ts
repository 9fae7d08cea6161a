import { existsSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { errorText, SyncerError, systemCode, toSyncerError } from '../base/errors/errors.ts';
import {
  collectFindings,
  type Finding,
  failed,
  ok,
  skipped,
  unknown,
  warning,
} from '../base/errors/finding.ts';
import { createLogger } from '../base/logger.ts';
import type { PathProbe } from '../base/net/black-hole.ts';
import { withTask } from '../base/tasks.ts';
import { diskUsage } from '../base/util/disk-usage.ts';
import { isDryRun } from '../base/util/dry-run.ts';
import { diskSpaceShortage, freeBytes } from '../base/util/files.ts';
import { percentilesOf } from '../base/util/percentiles.ts';
import { formatBytes, formatCountOf } from '../base/util/units.ts';
import { isArchiveOnly } from '../config/configuration.ts';
import type { HttpConfig } from '../config/options/http.ts';
import type { ProgramConfig } from '../config/options/program.ts';
import type { Config } from '../config/options.ts';
import { describeDamage, findDamage, partsOf } from '../history/replay/verify.ts';
import { listTimelines } from '../history/store/layout.ts';
import { HttpServer } from '../server/http/server.ts';
import { etcdProbes } from '../server/status/probes/etcd-probes.ts';
import { isLocked } from '../storage/log/lock.ts';
import { verifyLog } from '../storage/log/recover.ts';
import { checkLocalCertificates } from './certificate-expiry.ts';
import type { SourcePreflightOptions } from './options.ts';
import { checkPacketSize } from './packet-size.ts';
import { DISK_SPACE_CHECK, evaluateDisk, evaluateRetention, type SourceLoad } from './sizing.ts';

const SYNCS = 20;
const MAX_MEASURE_MS = 1_000;
const BLOCK_BYTES = 8 * 1024;
/**
 * The median fsync time above which the disk counts as slow. etcd needs a p99 below 10 ms. This
 * disk can be slower, because no client waits for an individual entry.
 */
const SLOW_MS = 100;

/** Adds a notice if a promotion can only be requested from this host. */
export function checkRemoteAdmin({
  httpTokenFile,
  httpClientCaFile,
}: HttpConfig): readonly Finding[] {
  if (httpTokenFile !== undefined || httpClientCaFile !== undefined) return [];
  const text = 'without --http-token-file, `promote` works only on this host';
  return [{ check: 'operators', state: 'notice', text }];
}

/**
 * Checks that `run` could listen on its HTTP port. Throws HTTP_LISTEN for any failure except a port
 * in use.
 */
export async function checkHttpPort({
  httpListen: listen,
  dataDir,
}: HttpConfig & ProgramConfig): Promise<readonly Finding[]> {
  const silent = createLogger({ level: 'silent', format: 'json' });
  const server = new HttpServer({ listen, tls: {}, tokenFile: undefined }, silent);
  try {
    await server.listen();
  } catch (error) {
    const { cause } = toSyncerError(error);
    if (systemCode(cause) !== 'EADDRINUSE') throw error;
    if (await isLocked(dataDir.root.path))
      return [skipped('http port', `${listen} is in use, as expected while \`run\` is running`)];
    const text = `${listen} is in use, but not by a service with this --data-dir: choose another --http-listen`;
    return [unknown('http port', text)];
  }
  await server.close();
  return [ok('http port', `${listen} is free`)];
}

/**
 * Checks the fsync latency of the disk that holds, or will hold, the data directory.
 * Throws DATA_DIR on a file system error.
 */
export async function checkDisk(config: Config): Promise<readonly Finding[]> {
  const dir = resolve(config.dataDir.path);
  try {
    return await inNearestExisting(dir, async existing => [
      // An etcd source has `checkSizing` instead.
      ...(config.source === 'zookeeper' ? [await describeFreeSpace(existing)] : []),
      await checkFsync(existing),
    ]);
  } catch (error) {
    throw new SyncerError('DATA_DIR', `${dir}: ${errorText(error)}`, {}, { cause: error });
  }
}

/** Throws LOG_DAMAGED if `run` would stop with it. A running service is still writing its log. */
async function checkLog({ dataDir }: Config): Promise<readonly Finding[]> {
  if (!existsSync(dataDir.log) || (await isLocked(dataDir.root.path))) return [];
  await withTask('verifying the local log', () => verifyLog(dataDir.log));
  return [ok('local log', 'every checksum matches')];
}

/** Checks that the disk and the limits suffice for every operation with this etcd source. */
export async function checkSizing(config: Config, load: SourceLoad): Promise<readonly Finding[]> {
  const { path, log, watch, state, snapshots, timelines } = config.dataDir;
  const disk = await Promise.all([
    inNearestExisting(resolve(path), freeBytes),
    diskUsage([log, watch, state, snapshots, timelines]),
  ]).then(
    ([free, used]) => evaluateDisk(config, load, free + used),
    // `checkDisk` reports a data directory that cannot be used.
    (error: unknown) => unknown(DISK_SPACE_CHECK, errorText(error)),
  );
  return [disk, ...evaluateRetention(config, load.writeRate, disk.state === 'warning')];
}

/**
 * Checks that there is space for a snapshot of this size, and for the local copy of the source's
 * data that is built from it.
 */
export async function checkSnapshotSpace(
  { dataDir }: ProgramConfig,
  bytes: number,
): Promise<Finding> {
  const check = 'snapshot space';
  const free = await inNearestExisting(resolve(dataDir.path), freeBytes);
  const text = `${formatBytes(free)} free; a snapshot of the primary and the state built from it need ${formatBytes(2 * bytes)}`;
  return free < 2 * bytes ? warning(check, 'DISK_SPACE', text) : ok(check, text);
}

/** Checks that a database of this size can be saved in the data directory. */
export async function checkSaveSpace({ dataDir }: ProgramConfig, bytes: number): Promise<Finding> {
  const dir = resolve(dataDir.path);
  const shortage = await inNearestExisting(dir, existing => diskSpaceShortage(existing, bytes));
  return shortage === undefined
    ? ok(DISK_SPACE_CHECK, `${dir} has room for ${formatBytes(bytes)}`)
    : failed(DISK_SPACE_CHECK, 'SNAPSHOT_WRITE', `${dir}: ${shortage}`);
}

/** Runs `work` on the directory, or on its nearest ancestor that exists. */
async function inNearestExisting<T>(dir: string, work: (dir: string) => Promise<T>): Promise<T> {
  try {
    return await work(dir);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT' || dir === dirname(dir)) throw error;
    return await inNearestExisting(dirname(dir), work);
  }
}

async function describeFreeSpace(dir: string): Promise<Finding> {
  return ok(DISK_SPACE_CHECK, `${formatBytes(await freeBytes(dir))} free at ${dir}`);
}

async function checkFsync(dir: string): Promise<Finding> {
  if (isDryRun()) return skipped('disk', 'a dry run writes no test file');
  const path = join(dir, `.etcd-syncer-preflight-${process.pid}`);
  // A killed process may have left the file behind.
  await rm(path, { force: true });
  const file = await open(path, 'wx', 0o600);
  const durations: number[] = [];
  try {
    const start = performance.now();
    while (durations.length < SYNCS && performance.now() - start < MAX_MEASURE_MS) {
      const begin = performance.now();
      await file.write(Buffer.alloc(BLOCK_BYTES, durations.length), 0, BLOCK_BYTES, 0);
      await file.datasync();
      durations.push(performance.now() - begin);
    }
  } finally {
    await file.close();
    await rm(path, { force: true });
  }
  const { p50 = 0, max = 0 } = percentilesOf(durations) ?? {};
  const text = `fsync takes ${p50.toFixed(1)} ms (median), at most ${max.toFixed(1)} ms in ${durations.length} samples`;
  return p50 > SLOW_MS ? warning('disk', 'DISK_SLOW', text) : ok('disk', text);
}

/**
 * Checks this host and its network, in any mode.
 *
 * @param otherProbes for the servers that are not etcd
 */
export async function* hostPreflight(
  options: SourcePreflightOptions,
  otherProbes: readonly PathProbe[] = [],
): AsyncGenerator<Finding> {
  const { config, logger } = options;
  yield* await collectFindings('disk', () => checkDisk(config));
  // `run` verifies them in the background.
  if (options.isStandalone && config.historyRetention > 0)
    yield* await checkHistoryFiles(config.dataDir.timelines, options.signal);
  if (options.isStandalone) yield* await collectFindings('local log', () => checkLog(config));
  if (!isArchiveOnly(config)) yield* checkRemoteAdmin(config);
  // Only the `preflight` command tests the port, because `run` already holds it.
  if (options.isStandalone) yield* await collectFindings('http port', () => checkHttpPort(config));
  yield* await collectFindings('our certificates', () => checkLocalCertificates(config));
  // This precedes the checks of the clusters, because it explains their timeouts.
  yield* await checkPacketSize('MTU', [...etcdProbes(config, [], logger), ...otherProbes], options);
}

const CHECK = 'history files';

/** Verifies the history in `root`, if there is one. Damage is no error, because `run` can still start. */
async function checkHistoryFiles(root: string, signal: AbortSignal): Promise<Finding[]> {
  const findings: Finding[] = [];
  try {
    const parts = partsOf(await listTimelines(root));
    for (const part of parts) {
      const damage = await withTask('verifying the history', () => findDamage(part, signal));
      if (damage) findings.push(warning(CHECK, 'HISTORY_DAMAGED', describeDamage(damage)));
    }
    if (parts.length === 0 || findings.length > 0) return findings;
    return [ok(CHECK, `no damage in ${formatCountOf(parts.length, 'base')} and the later entries`)];
  } catch (error) {
    signal.throwIfAborted();
    return [...findings, unknown(CHECK, `could not read the history: ${errorText(error)}`)];
  }
}
