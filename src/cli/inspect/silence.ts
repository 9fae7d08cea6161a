import { stat } from 'node:fs/promises';
import { actionOf, isErrorCode } from '../../base/errors/error-codes.ts';
import { type SyncerError, systemCode } from '../../base/errors/errors.ts';
import { hasTimedOut } from '../../base/http/client.ts';
import { formatTime } from '../../base/util/units.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { configurationOf } from '../../config/configuration.ts';
import type { Config } from '../../config/options.ts';
import { startCommand } from '../../config/systemd.ts';
import type { Verdict } from '../../status/assessment.ts';
import { lastErrorFile } from '../../storage/data-dir/last-error.ts';

/* Explains why a service gives no status, from what its data directory has recorded. */

export interface Silence extends Pick<Verdict, 'since' | 'code' | 'detail'> {
  /** `unknown` if the data directory is closed to the caller, so that its socket could not be tried. */
  readonly service: 'not-running' | 'not-responding' | 'unknown';
  readonly action: string;
}

export const HUNG: Silence = {
  service: 'not-responding',
  detail: '',
  action: 'Its process may be frozen or overloaded. Read its log, and restart it if that lasts.',
};

export function closedTo(what: string, code = 'EACCES'): Silence {
  const detail = `This user cannot read ${what} (${code}).`;
  return { service: 'unknown', detail, action: 'Run this command as root, or as its owner.' };
}

/** @param error why the request for the status has failed */
export async function explainSilence(config: Config, error?: SyncerError): Promise<Silence> {
  if (hasTimedOut(error)) return HUNG;
  const { dataDir } = config;
  let lastRun: Date | undefined;
  try {
    // The service saves this file every minute, and when it stops.
    lastRun = (await unlessMissing(stat(dataDir.runningTime)))?.mtime;
  } catch (cause) {
    return closedTo(dataDir.path, systemCode(cause));
  }
  // Without a readable record, the log has the error.
  const last = await lastErrorFile(dataDir)
    .read()
    .catch(() => undefined);
  if (last !== undefined && isErrorCode(last.code)) {
    const advice = completeEtcdctl(actionOf(last.code, configurationOf(config)), config, false);
    return {
      service: 'not-running',
      since: last.at,
      code: last.code,
      detail: `The service exited at ${last.at} with ${last.code}: ${last.message}.`,
      action: `${advice} If a command has been run on another host since then, start the service instead, for current advice.`,
    };
  }
  const since = lastRun?.toISOString();
  const start =
    config.config === undefined ? '' : ` To start it, run ${startCommand(config.config)}.`;
  return {
    service: 'not-running',
    ...(since && { since }),
    detail: since ? `It was last known to run at ${formatTime(since)}.` : '',
    action: `If it has failed, the last error in its log says why.${start}`,
  };
}
