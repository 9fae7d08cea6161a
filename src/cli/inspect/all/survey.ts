import { SyncerError, systemCode, toSyncerError } from '../../../base/errors/errors.ts';
import { createLogger } from '../../../base/logger.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { isArchiveOnly } from '../../../config/configuration.ts';
import { contextOf } from '../../../config/context.ts';
import { loadConfig } from '../../../config/load.ts';
import { ownNameOf } from '../../../config/names.ts';
import type { Config } from '../../../config/options.ts';
import { completeCommands } from '../../../config/suggestions.ts';
import type { GatewayStatus } from '../../../gateway/status.ts';
import { openSocket } from '../../../server/admin-client.ts';
import type { ArchiveServiceStatus } from '../../../server/status/archive-service.ts';
import type { AssessedStatus } from '../../../server/status/status.ts';
import { capitalize } from '../../../status/assessment.ts';
import { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { isClosed } from '../../pair/find/access.ts';
import { type HostConfiguration, listConfigurations } from '../../pair/find/find-options.ts';
import { requireOwnDirectory } from '../../pair/own-directory.ts';
import { openService } from '../../pair/own-service.ts';
import { closedTo, explainSilence, HUNG, type Silence } from '../silence.ts';
import { withHostProblems } from './problems.ts';
import {
  gatewayHealth,
  type Health,
  healthOf,
  type Report,
  type Row,
  reportOf,
  unknownHealth,
} from './report.ts';

/* Asks the service of every configuration on this host for its status, all at once. */

/** A little more than one request's timeout, after which a dead service's port counts as another's. */
const TIMEOUT_MS = 6_000;
const REQUEST = { path: '/status?fresh' };
const QUIET = createLogger({ level: 'silent', format: 'json' });
const HEADLINES: Readonly<Record<Silence['service'], string>> = {
  'not-running': 'is not running',
  'not-responding': 'does not respond',
  unknown: 'cannot be asked',
};
const NO_GATEWAY: Silence = {
  service: 'not-running',
  detail: '',
  action:
    'Read its log, and start it. One that cannot write to its data directory is not seen here.',
};

type ServiceStatus = AssessedStatus | ArchiveServiceStatus;

/** Throws CONFIG_INVALID if the host has no configuration. A fault of one is reported in its row. */
export async function surveyHost(environment: NodeJS.ProcessEnv): Promise<Report> {
  // A file that cannot be used gets a row, so it needs no warning.
  const { configurations, closedFolders } = listConfigurations({ environment, tell: () => {} });
  const { kits = [], processes = [] } = Object.groupBy(configurations, ({ role }) =>
    role === 'kit' ? 'kits' : 'processes',
  );
  const unchecked = [
    ...closedFolders.map(
      folder => `This user cannot read ${folder}, which may have more configurations.`,
    ),
    ...kits.map(
      ({ name, selector }) =>
        `Of ${name}, this host has only the emergency kit. To check it, run \`etcd-syncer status ${selector}\`.`,
    ),
  ];
  if (processes.length === 0) {
    const found = 'found no configuration of a service or gateway on this host.';
    const advice =
      unchecked.join(' ') ||
      'Run this command as the user who has set them up, or create one with `etcd-syncer init --name=NAME`.';
    throw new SyncerError('CONFIG_INVALID', `${found} ${advice}`);
  }
  return reportOf(await Promise.all(processes.map(surveyOne)), unchecked);
}

async function surveyOne(each: HostConfiguration): Promise<Row> {
  const { name, selector, flags = {} } = each;
  const deadline = AbortSignal.timeout(TIMEOUT_MS);
  const health = await orAborted(readHealth(each), deadline).catch((error: unknown) =>
    silentHealth(deadline.aborted ? HUNG : failureOf(error), each),
  );
  const { verdict } = health;
  const { config, dataDir } = flags;
  // Stored options are selected by their data directory.
  const isStored = dataDir && config === new DataDir(String(dataDir)).options.path;
  const given = config && !isStored ? { config } : { dataDir };
  const action = verdict.action && completeCommands(verdict.action, given);
  const detail = completeCommands(verdict.detail, given);
  return { name, selector, ...health, verdict: { ...verdict, detail, ...(action && { action }) } };
}

async function readHealth(each: HostConfiguration): Promise<Health> {
  const { name, role, flags, fault, options } = each;
  if (fault !== undefined) throw new SyncerError('CONFIG_INVALID', fault);
  if (flags === undefined) {
    const detail =
      'Another user can change its file or data directory, so it is read only on request.';
    const action = `Run this command as that user, or run \`etcd-syncer status ${each.selector}\`.`;
    return silentHealth({ service: 'unknown', detail, action }, each);
  }
  const config = loadConfig(flags, {});
  const isGateway = role === 'gateway';
  if (isGateway && isClosed(config.dataDir.gateway.path))
    return silentHealth(closedTo(config.dataDir.path), each);
  if (!isGateway && flags.dataDir === undefined)
    await requireOwnDirectory(contextOf(config, QUIET), false);
  let status: ServiceStatus | GatewayStatus | undefined;
  try {
    using socket = await openSocket(isGateway ? config.dataDir.gateway : config.dataDir);
    status = (await socket?.call(REQUEST)) as typeof status;
  } catch (error) {
    const failure = toSyncerError(error);
    if (failure.code !== 'STATUS_UNREACHABLE') throw error;
    return silentHealth(await explainSilence(config, failure), each);
  }
  if (!isGateway && flags.config !== undefined) status ??= await askPort(config, name);
  if (status === undefined)
    return silentHealth(isGateway ? NO_GATEWAY : await explainSilence(config), each);
  if (options && status.name !== undefined && ![name, ownNameOf(config)].includes(status.name)) {
    const text = `its data directory is in use by ${status.name}, and each configuration needs its own`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if ('gateway' in status) return gatewayHealth(status);
  const health = healthOf(status, options, Date.now());
  return { ...health, verdict: await withHostProblems(health.verdict, config) };
}

/**
 * For a user who may not open the admin socket. Another configuration of the same primary may have
 * the port, so any failure or difference means that this one has not answered.
 */
async function askPort(
  config: Config,
  name: string | undefined,
): Promise<ServiceStatus | undefined> {
  using port = await openService(config, QUIET);
  const status = (await port.call(REQUEST).catch(() => undefined)) as ServiceStatus | undefined;
  const mode = isArchiveOnly(config) ? 'archive' : config.mode;
  return status?.mode === mode && status.name === name ? status : undefined;
}

function silentHealth(silence: Silence, { role, options }: HostConfiguration): Health {
  const text = `${role === 'gateway' ? 'The gateway' : 'etcd-syncer'} ${HEADLINES[silence.service]}`;
  const health = unknownHealth({ text, ...silence }, options);
  return role === 'gateway' ? { service: health.service, verdict: health.verdict } : health;
}

function failureOf(error: unknown): Silence {
  const { code, message, cause } = toSyncerError(error);
  if (systemCode(cause) === 'EACCES') return closedTo('its file');
  const action = 'Correct that, and repeat this command.';
  return { service: 'unknown', code, detail: `${capitalize(message)}.`, action };
}
