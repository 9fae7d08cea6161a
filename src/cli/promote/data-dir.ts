import { existsSync } from 'node:fs';
import { SyncerError } from '../../base/errors/errors.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { startCommand } from '../../config/systemd.ts';
import {
  hasEnded,
  type PromotionRequest,
  type PromotionStatus,
  withIgnoredOptions,
} from '../../promotion/types.ts';
import { Server } from '../../server/server.ts';
import { inCurrentDirection, modeOf } from '../modes.ts';
import { completeConfig } from '../options/load-config.ts';
import { describeActiveInstance } from '../service/target.ts';
import { hasPlainLog } from '../terminal/command-io.ts';
import type { PromotionMethod } from './fence.ts';
import type { PromotionPrinter } from './promotion-printer.ts';
import { statusToReport } from './report.ts';

const POLL_MS = 50;
const UNFINISHED = 'interrupted before the promotion had finished: run the same command again';
const WITHOUT_DATA_DIR =
  "the data directory has writes from another history: to keep the standby's data, run `etcd-syncer promote --accept-loss --standby-only`";

type FileOption = keyof Config & `${string}${'Cacert' | 'Cert' | 'Key' | 'File'}`;

/** Files that work only together, and the options that depend on them. */
const CREDENTIALS: readonly (readonly [files: readonly FileOption[], others?: Partial<Config>])[] =
  [
    [['sourceCacert', 'sourceCert', 'sourceKey']],
    [['destCacert', 'destCert', 'destKey']],
    [['sourcePasswordFile'], { sourceUser: undefined }],
    [['destPasswordFile'], { destUser: undefined }],
    [
      ['peerTrustedCaFile', 'peerCertFile', 'peerKeyFile'],
      { peerCertAllowedCn: [], peerCertAllowedHostname: [] },
    ],
    [['standbyPeerTrustedCaFile', 'standbyPeerCertFile', 'standbyPeerKeyFile']],
  ];

/**
 * Promotes from the data directory of a stopped etcd-syncer. Unlike the other operations, this needs the
 * directory's lock and its last entries, so the server in this process runs as a service does.
 */
export async function fromDataDir(
  given: Context,
  newPrinter: () => PromotionPrinter,
  signal: AbortSignal,
): Promise<PromotionMethod> {
  const context = { ...given, config: await completeConfig(given.config) };
  return {
    mayCompleteCopy: true,
    mayCloseRecord: true,
    assess: request => promoteInProcess(context, request, signal),
    promote: async request => {
      using printer = newPrinter();
      const status = await promoteInProcess(context, request, signal, printer);
      return statusToReport(status, {}, request);
    },
  };
}

/** Replication's log would bury the steps. On a terminal, lines with fields would also garble them. */
function serverLogLevel(config: Config): string {
  if (config.logLevel !== 'info') return config.logLevel;
  if (hasPlainLog(config)) return 'warn';
  return process.stderr.isTTY === true ? 'error' : 'info';
}

async function promoteInProcess(
  given: Context,
  request: PromotionRequest,
  signal: AbortSignal,
  printer?: PromotionPrinter,
): Promise<PromotionStatus> {
  const { logger } = given;
  const usable = request.acceptLoss ? await withoutLostFiles(given) : given.config;
  // No scheduled checks run here, so their requirements must not block the promotion.
  const config = { ...usable, checkInterval: 0 };
  const { loadService } = modeOf(config).promotion;
  if (loadService === undefined || existsSync(config.dataDir.standby)) {
    const text = `no etcd-syncer is running in ${config.dataDir}, and replica mode needs one to promote: start it with ${startCommand(config.config)}, even if the primary is dead, and repeat this command. If it does not start, or its data is lost, add ${request.acceptLoss ? '' : '--accept-loss '}--standby-only`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const createMode = await loadService(config, request);
  signal.throwIfAborted();
  const context = contextOf(config, logger.child({}, { level: serverLogLevel(config) }));
  const server = new Server(context, createMode);
  signal.addEventListener('abort', () => server.stop());
  let activeHint: string | undefined;
  const timer = setInterval(() => {
    const status = server.status();
    const { promotion, ha } = status;
    printer?.show(promotion && withIgnoredOptions(promotion, request));
    printer?.explainAlarm(status);
    if (ha?.role === 'passive') activeHint = describeActiveInstance(ha, config.config);
    if (activeHint !== undefined || (promotion !== undefined && hasEnded(promotion))) server.stop();
  }, POLL_MS);
  try {
    await server.run();
  } catch (error) {
    // A refused promotion is reported through its status, as it is when a running etcd-syncer
    // promotes.
    if (server.status().promotion?.error === undefined) throw error;
  } finally {
    clearInterval(timer);
  }
  if (activeHint !== undefined) throw new SyncerError('PROMOTE_STANDBY', activeHint);
  const { promotion } = server.status();
  if (promotion === undefined || !hasEnded(promotion))
    throw new SyncerError('INTERRUPTED', UNFINISHED);
  const { error, promoted_at } = promotion;
  if (error?.code === 'SOURCE_HISTORY_DIVERGED')
    return { ...promotion, warnings: [...promotion.warnings, { text: WITHOUT_DATA_DIR }] };
  // The server's own text speaks of a service, and none is running.
  const wasStopped = signal.aborted && promoted_at !== undefined && error?.code === 'INTERRUPTED';
  return wasStopped ? { ...promotion, error: { ...error, message: UNFINISHED } } : promotion;
}

/**
 * Leaves out the primary's credentials if their files are gone, as they may be with its site. The
 * primary then counts as unreachable, which only a failover accepts.
 */
async function withoutLostFiles(context: Context): Promise<Config> {
  const { destCacert, destCert, destKey, destPasswordFile } = await inCurrentDirection(context);
  const needed = [destCacert, destCert, destKey, destPasswordFile];
  const isLost = (path: unknown): boolean =>
    typeof path === 'string' && !needed.includes(path) && !existsSync(path);
  let { config } = context;
  for (const [files, others] of CREDENTIALS) {
    const file = files.map(option => config[option]).find(isLost);
    if (file === undefined) continue;
    context.logger.warn(
      { file },
      "doing without the primary's credentials, since a file is missing",
    );
    config = { ...config, ...others, ...Object.fromEntries(files.map(name => [name, undefined])) };
  }
  return config;
}
