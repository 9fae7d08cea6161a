import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  formatArchiveService,
  formatArchiveServiceLine,
} from '../../archive/service/status-text.ts';
import { actionOf, isErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable, printableData } from '../../base/util/printable.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { configurationOf, isArchiveOnly } from '../../config/configuration.ts';
import { contextOf } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import { isGatewayFile, startCommand } from '../../config/systemd.ts';
import {
  formatGatewayLine,
  formatGatewayStatus,
  formatGatewaySummary,
  type GatewayStatus,
} from '../../gateway/status.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { archiveAsOfOption } from '../history/flags.ts';
import type { ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import type { AssessedStatus } from '../../server/status/status.ts';
import { formatStatus, formatStatusLine } from '../../server/status/text/status-text.ts';
import { formatSummary } from '../../server/status/text/summary-text.ts';
import { type Terminal, wrap } from '../../server/status/text/text-layout.ts';
import { lastErrorFile } from '../../storage/data-dir/last-error.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { isKitFile } from '../options/kit-file.ts';
import { noStandbyError } from '../options/needs-standby.ts';
import { isGatewayDirectory } from '../pair/find/candidates.ts';
import { fetchLocalGateway, isServiceHost, noGatewayError } from '../pair/find/gateways.ts';
import { fetchOwnStatus } from '../pair/own-service.ts';
import {
  findRunning,
  interruptSignal,
  preferPlainLog,
  printJson,
  stderrLogger,
} from '../terminal/command-io.ts';
import { columnsOf } from '../terminal/print.ts';
import { runnable } from '../terminal/runnable.ts';
import { drawPage } from '../terminal/screen.ts';

const CLEAR_ALL = '\u001b[2J';

/** 2 and 3 mean a usage error and a failure, as for every command. */
const VERDICT_EXIT_CODES = { good: 0, warning: 1, bad: 4 } as const;

const EXAMPLES = `
Exit code 0: the process responded; 3: it did not. With --exit-code, 0: the verdict is good; 1: a warning; 4: bad.

Examples:
  etcd-syncer status
  etcd-syncer status --verbose
  etcd-syncer status --watch
  etcd-syncer status --config=/etc/etcd-syncer/emergency-kit/config.yaml
  etcd-syncer status --archive=s3://backups/prod    # what it can restore; needs no service
  etcd-syncer status --watch --interval=10 >> status.log    # one line per update
  etcd-syncer status --json --http-url=https://10.1.0.4:9380 --http-server-ca-file=/etc/etcd-syncer/ca.crt`;

type AnyStatus = AssessedStatus | ArchiveServiceStatus | GatewayStatus;

interface StatusFlags extends Flags {
  readonly archiveAsOf?: number;
  readonly gateway?: boolean;
  readonly httpListen?: string;
  readonly watch?: boolean;
  readonly verbose?: boolean;
  readonly exitCode?: boolean;
  readonly interval: number;
}

export function statusCommand(parent: Command): void {
  addOptions(parent.command('status'), 'status')
    .description(
      'show the status of a running etcd-syncer or gateway, of an emergency kit, or of an archive',
    )
    .option('--json', 'print the JSON response of /status')
    .option(
      '-v, --verbose',
      'show everything, including log positions and advice for any kind of client',
    )
    .addOption(new Option('--exit-code', 'report the verdict in the exit code').conflicts('watch'))
    .option('--gateway', 'show the gateway that runs beside the service')
    .option('--watch', 'keep updating: redraw on a terminal, otherwise print one line per update')
    .option('--interval <seconds>', 'with --watch: time between updates', parseSeconds, 1)
    .addOption(archiveAsOfOption())
    .addHelpText('after', EXAMPLES)
    .action(async (options: StatusFlags) => {
      const config = configOf(options);
      // With --data-dir or --http-url, the command line is that of a service.
      if (config.archive && options.archive && !options.dataDir && !options.httpUrl) {
        const { showArchive } = await import('./archive-status.ts');
        return await showArchive(
          { url: config.archive, endpoint: config.archiveEndpoint, asOfMs: options.archiveAsOf },
          options,
        );
      }
      if (options.archiveAsOf !== undefined)
        throw new SyncerError('CONFIG_INVALID', '--archive-as-of needs --archive');
      if (isKitFile(config.config)) return await showKit(config, options);
      using running = await findRunning(config);
      if (options.watch === true) return await watch(running, config, options);
      const status = await fetchAny(running, config, options);
      if (options.json === true) printJson(status);
      else process.stdout.write(`${formatAny(status, options, stdoutTerminal())}\n`);
      if (options.exitCode === true) process.exitCode = VERDICT_EXIT_CODES[status.verdict.state];
    });
}

async function showKit(config: Config, flags: StatusFlags): Promise<void> {
  if (flags.watch || flags.gateway) {
    const text = '--watch and --gateway need a running process, and an emergency kit has none';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  // Loading both modes would slow down every other `status`.
  const { formatKitStatus, readKitStatus } = await import('../kit/kit-status.ts');
  preferPlainLog(flags);
  // The result says what could not be read.
  const logLevel = config.logLevel === 'info' ? 'error' : config.logLevel;
  const context = contextOf(config, stderrLogger({ ...config, logLevel }));
  const status = await readKitStatus(context, interruptSignal('the command was interrupted'));
  const terminal = { ...stdoutTerminal(), complete: runnable };
  if (flags.json) printJson(status);
  else process.stdout.write(`${formatKitStatus(printableData(status), terminal)}\n`);
  if (flags.exitCode) process.exitCode = VERDICT_EXIT_CODES[status.verdict.state];
}

/** Throws STATUS_UNREACHABLE if the process does not respond, and CONFIG_INVALID if it has no standby. */
export async function fetchStatus(running: Pick<RunningSyncer, 'call'>): Promise<AssessedStatus> {
  const response = await running.call({ path: '/status', asOperator: 'if-possible' });
  const status = response as AssessedStatus | ArchiveServiceStatus;
  if (status.mode === 'archive') throw noStandbyError();
  return status;
}

/** Shows the gateway instead of the service only where no service belongs, so that it hides no outage. */
async function fetchAny(
  running: RunningSyncer,
  config: Config,
  flags: StatusFlags,
): Promise<AnyStatus> {
  const { httpUrl, dataDir } = config;
  const meansGateway =
    flags.gateway === true || isGatewayDirectory(dataDir) || isGatewayFile(config.config);
  if (httpUrl === undefined && meansGateway) {
    const gateway = await fetchLocalGateway(config, process.env);
    if (gateway === undefined) throw noGatewayError(dataDir);
    return gateway;
  }
  try {
    if (httpUrl === undefined) return await fetchOwnStatus(running, config);
    const request = { path: '/status?fresh', acceptsGateway: true };
    const status = await running.call({ ...request, asOperator: 'if-possible' });
    return status as AnyStatus;
  } catch (error) {
    const isSilent = error instanceof SyncerError && error.code === 'STATUS_UNREACHABLE';
    if (!isSilent || flags.gateway === true) throw error;
    const mayMeanGateway = (httpUrl ?? flags.httpListen) === undefined && !isServiceHost(config);
    const gateway = mayMeanGateway ? await fetchLocalGateway(config, process.env) : undefined;
    return gateway ?? explainSilence(error, config);
  }
}

function formatAny(status: AnyStatus, { verbose }: StatusFlags, terminal: Terminal): string {
  // A gateway suggests commands for the service's host, where this command's flags would be wrong.
  if ('gateway' in status)
    return (verbose ? formatGatewayStatus : formatGatewaySummary)(printableData(status), terminal);
  const completing = { ...terminal, complete: runnable };
  if (status.mode === 'archive')
    return formatArchiveService(printableData(status), completing, verbose === true);
  return (verbose ? formatStatus : formatSummary)(printableData(status), completing);
}

function formatLine(status: AnyStatus): string {
  if ('gateway' in status) return formatGatewayLine(status);
  return status.mode === 'archive' ? formatArchiveServiceLine(status) : formatStatusLine(status);
}

async function explainSilence(error: SyncerError, options: Config): Promise<never> {
  const { config } = options;
  const effect = modeFacts(options).leadsStandby ? ' and a standby has no leader' : '';
  const start = config === undefined ? '' : ` To start it, run ${startCommand(config)}`;
  const cause =
    (await describeExit(options)) ??
    ` If it has failed, the last error in its log says why.${start}`;
  const text = `${error.message}. While no instance is running, nothing is ${isArchiveOnly(options) ? 'archived' : 'replicated'}${effect}.${cause}`;
  throw new SyncerError(error.code, text, {}, { cause: error });
}

/** Returns undefined unless the data directory says why the service has exited. */
async function describeExit(config: Config): Promise<string | undefined> {
  if (config.httpUrl !== undefined) return undefined;
  // Only the service's user may read the file. Others are sent to the log.
  const last = await lastErrorFile(config.dataDir)
    .read()
    .catch(() => undefined);
  if (last === undefined || !isErrorCode(last.code)) return undefined;
  const action = actionOf(last.code, configurationOf(config));
  return [
    '',
    `The service exited at ${last.at} with ${last.code}: ${last.message}.`,
    `What to do: ${completeEtcdctl(action, config, false)}`,
    'If a command has been run on another host since then, start the service instead, for current advice.',
  ].join('\n\n');
}

/**
 * Shows the status repeatedly until interrupted. While the process is unreachable, it shows the
 * error and keeps polling.
 */
async function watch(running: RunningSyncer, config: Config, flags: StatusFlags): Promise<void> {
  const isDrawn = process.stdout.isTTY === true && flags.json !== true;
  if (isDrawn) process.stdout.write(CLEAR_ALL);
  for (;;) {
    const text = await renderUpdate(running, config, flags, isDrawn);
    if (isDrawn) drawPage(process.stdout, text);
    else process.stdout.write(`${text}\n`);
    await sleep(flags.interval * 1_000);
  }
}

async function renderUpdate(
  running: RunningSyncer,
  config: Config,
  flags: StatusFlags,
  isDrawn: boolean,
): Promise<string> {
  const at = new Date().toISOString();
  try {
    const status = await fetchAny(running, config, flags);
    if (flags.json === true) return JSON.stringify(status);
    const name = 'gateway' in status ? status.gateway.listen_addr : running.url;
    const terminal = { ...stdoutTerminal(), reservedRows: 1 };
    if (isDrawn) return `${at}  ${printable(name)}\n${formatAny(status, flags, terminal)}`;
    return `${at}  ${printable(formatLine(status))}`;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    const { code, message } = error;
    if (flags.json === true) return JSON.stringify({ code, message });
    const text = `${code}: ${printable(runnable(message))}`;
    return isDrawn ? [at, ...wrap(text, 0, stdoutTerminal())].join('\n') : `${at}  ${text}`;
  }
}

function stdoutTerminal(): Terminal {
  const isColoured = process.stdout.isTTY === true && process.env.NO_COLOR === undefined;
  return { columns: columnsOf(process.stdout), isColoured };
}

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (!(seconds >= 0.1 && seconds <= 86_400)) {
    throw new InvalidArgumentError('must be a number of seconds from 0.1 to 86400.');
  }
  return seconds;
}
