import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  formatArchiveService,
  formatArchiveServiceLine,
} from '../../archive/service/status-text.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable, printableData } from '../../base/util/printable.ts';
import { isArchiveOnly } from '../../config/configuration.ts';
import { contextOf } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import { ownNameOf } from '../../config/names.ts';
import { type Config, OPTIONS, type OptionName } from '../../config/options.ts';
import { isGatewayFile } from '../../config/systemd.ts';
import {
  formatGatewayLine,
  formatGatewayStatus,
  formatGatewaySummary,
  type GatewayStatus,
} from '../../gateway/status.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import type { AssessedStatus } from '../../server/status/status.ts';
import { formatStatus, formatStatusLine } from '../../server/status/text/status-text.ts';
import { formatSummary, INDENT as LABEL_WIDTH } from '../../server/status/text/summary-text.ts';
import { type Terminal, wrap } from '../../server/status/text/text-layout.ts';
import type { Verdict } from '../../status/assessment.ts';
import { archiveAsOfOption } from '../history/flags.ts';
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
  stderrLogger,
} from '../terminal/command-io.ts';
import { printJson } from '../terminal/json.ts';
import { columnsOf } from '../terminal/print.ts';
import { runnable } from '../terminal/runnable.ts';
import { drawPage } from '../terminal/screen.ts';
import { surveyHost } from './all/survey.ts';
import { formatTable, formatTableLine } from './all/table.ts';
import { explainSilence, type Silence } from './silence.ts';

const CLEAR_ALL = '\u001b[2J';

/** 2 and 3 mean a usage error and a failure, as for every command. */
const VERDICT_EXIT_CODES = { good: 0, warning: 1, bad: 4 } as const;

const EXAMPLES = `
Exit code 0: the process responded; 3: it did not. With --exit-code or --all, 0: the verdict is good; 1: a warning; 4: bad.

Examples:
  etcd-syncer status
  etcd-syncer status --all    # a row for each configuration on this host
  etcd-syncer status --verbose
  etcd-syncer status --watch
  etcd-syncer status --config=/etc/etcd-syncer/emergency-kit/config.yaml
  etcd-syncer status --archive=s3://backups/prod    # what it can restore; needs no service
  etcd-syncer status --watch --interval=10 >> status.log    # one line per update
  etcd-syncer status --json --http-url=https://10.1.0.4:9380 --http-server-ca-file=/etc/etcd-syncer/ca.crt`;

/** The other options of the table would select one pair, or apply to one. */
const WITH_ALL: readonly OptionName[] = ['logLevel', 'logFormat'];

const REMOTE_SILENCE: Silence = {
  service: 'unknown',
  detail: '',
  action: 'Check the address. If the service has failed, the last error in its log says why.',
};

/** One reading, in each form in which it can be shown. */
interface Update {
  readonly json: object;
  readonly title?: string;
  readonly page: (terminal: Terminal) => string;
  readonly line: string;
}

type Reading = Update & Pick<Verdict, 'state'>;

type AnyStatus = AssessedStatus | ArchiveServiceStatus | GatewayStatus;

interface StatusFlags extends Flags {
  readonly all?: boolean;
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
    .addOption(
      new Option('--all', 'show a row for each configuration on this host').conflicts([
        ...(Object.keys(OPTIONS) as OptionName[]).filter(name => !WITH_ALL.includes(name)),
        ...['gateway', 'verbose', 'archiveAsOf'],
      ]),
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
      if (options.all) return await show({ ...options, exitCode: true }, readAll);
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
      await show(options, () => readOne(running, config, options));
    });
}

async function show(flags: StatusFlags, read: () => Promise<Reading>): Promise<void> {
  if (flags.watch) return await watch(flags, read);
  const { json, page, state } = await read();
  if (flags.exitCode) process.exitCode = VERDICT_EXIT_CODES[state];
  if (flags.json) printJson(json);
  else process.stdout.write(`${page(stdoutTerminal())}\n`);
}

async function readAll(): Promise<Reading> {
  const report = await surveyHost(process.env);
  return {
    state: report.verdict.state,
    json: report,
    page: terminal => formatTable(printableData(report), { ...terminal, complete: runnable }),
    line: formatTableLine(report),
  };
}

async function readOne(
  running: RunningSyncer,
  config: Config,
  flags: StatusFlags,
): Promise<Reading> {
  const status = await fetchAny(running, config, flags);
  const { name } = status;
  return {
    state: status.verdict.state,
    json: status,
    title: 'gateway' in status ? status.gateway.listen_addr : running.url,
    page: terminal => {
      if (name === undefined) return formatAny(status, flags, terminal);
      const below = { ...terminal, reservedRows: (terminal.reservedRows ?? 0) + 1 };
      return `${'Name'.padEnd(LABEL_WIDTH)}${printable(name)}\n${formatAny(status, flags, below)}`;
    },
    get line() {
      return `${name === undefined ? '' : `${name}  `}${formatLine(status)}`;
    },
  };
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
    if (gateway === undefined) throw await silenceError(error, config);
    return gateway;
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

async function silenceError(error: SyncerError, config: Config): Promise<SyncerError> {
  const effect = modeFacts(config).leadsStandby ? ' and a standby has no leader' : '';
  const meanwhile = `While no instance is running, nothing is ${isArchiveOnly(config) ? 'archived' : 'replicated'}${effect}.`;
  const name = ownNameOf(config);
  const subject = (state: string): string => `etcd-syncer ${state}${name ? ` for ${name}` : ''}`;
  // The data directory says nothing about a process on another host.
  const { service, detail, action } =
    config.httpUrl === undefined ? await explainSilence(config, error) : REMOTE_SILENCE;
  const state = service === 'not-running' ? 'is not running' : 'does not respond';
  const text = [
    `${subject(state)} (${error.message}). ${meanwhile}`,
    detail,
    `What to do: ${action}`,
  ];
  return new SyncerError(error.code, text.filter(Boolean).join('\n\n'), {}, { cause: error });
}

/** Shows updates until interrupted. One that fails is shown as its error. */
async function watch(flags: StatusFlags, read: () => Promise<Update>): Promise<void> {
  const isDrawn = process.stdout.isTTY === true && flags.json !== true;
  if (isDrawn) process.stdout.write(CLEAR_ALL);
  for (;;) {
    const at = new Date().toISOString();
    const { json, title = '', page, line } = await read().catch(failedUpdate);
    const terminal = { ...stdoutTerminal(), reservedRows: 1 };
    if (isDrawn) drawPage(process.stdout, `${at}  ${printable(title)}\n${page(terminal)}`);
    else
      process.stdout.write(`${flags.json ? JSON.stringify(json) : `${at}  ${printable(line)}`}\n`);
    await sleep(flags.interval * 1_000);
  }
}

function failedUpdate(error: unknown): Update {
  if (!(error instanceof SyncerError)) throw error;
  const { code, message } = error;
  const line = `${code}: ${printable(runnable(message).replaceAll(/\n+/g, ' '))}`;
  return { json: { code, message }, page: terminal => wrap(line, 0, terminal).join('\n'), line };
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
