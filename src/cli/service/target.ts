import type { Logger } from '../../base/logger.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { usesStoredOptions } from '../../config/stored-options.ts';
import type { Status } from '../../server/status/status.ts';
import { settingsOf } from '../options/command-options.ts';
import { openService } from '../pair/own-service.ts';
import { verifyService } from '../pair/verify-service.ts';
import { useClusterNames } from '../terminal/cluster-names.ts';
import { ActiveInstance } from './active-instance.ts';

/*
 * Finds the running etcd-syncer for a command that changes the roles of the clusters, and verifies
 * that it is the intended one.
 */

export function givenOptions(options: Record<string, unknown>): ReadonlySet<string> {
  const { config, settings } = settingsOf(options);
  const given = settings.filter(({ origin }) => origin !== 'default').map(({ name }) => name);
  if (!usesStoredOptions(config)) return new Set(given);
  // The data directory has chosen the process. Its stored port may belong to another one by now.
  return new Set(['dataDir', ...given.filter(name => name !== 'httpListen')]);
}

/** @param given the options that were set explicitly */
export async function openTarget(
  config: Config,
  given: ReadonlySet<string>,
  logger: Logger,
): Promise<ActiveInstance> {
  return new ActiveInstance(await openService(config, logger, given.has('httpListen')), logger);
}

/**
 * Returns the status of the active instance. Throws CONFIG_INVALID if it replicates other clusters
 * than the options name, and STATUS_UNREACHABLE if it does not respond.
 */
export async function verifyTarget(
  running: ActiveInstance,
  config: Config,
  given: ReadonlySet<string>,
  logger: Logger,
): Promise<Status> {
  const status = await running.findActive();
  await verifyService(contextOf(config, logger), given, running, status);
  useClusterNames(status.overview);
  return status;
}

/** @param file the configuration with the admin token. Beside --http-url, --name does not select it. */
export function describeActiveInstance(
  { writer }: Pick<NonNullable<Status['ha']>, 'writer'>,
  file?: string,
): string {
  const active = writer === undefined ? 'another instance' : `${writer.name} at ${writer.url}`;
  const text = `this instance is passive, and ${active} is active: run this command on its host`;
  if (writer === undefined) return text;
  const login = file ? `--config=${shellQuote(file)}` : 'and its --http-token-file';
  return `${text}, or add --http-url=${shellQuote(writer.url)} ${login}`;
}
