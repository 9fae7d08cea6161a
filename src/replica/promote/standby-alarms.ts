import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { databaseSizeFromMetrics } from '../../download/database-sizes.ts';
import { type AlarmName, alarmsIn } from '../../etcd/alarms.ts';
import { isOverQuota } from '../core/readiness.ts';
import {
  type ClientPort,
  ClientPorts,
  type ClientPortsOptions,
  tryEachPort,
} from '../peer/client-ports.ts';

const TIMEOUT_MS = 2_000;

export interface StandbyAlarms {
  readonly alarms: readonly AlarmName[];
  /** True if there is a NOSPACE alarm that the promotion has yet to clear. */
  readonly isSourceFull: boolean;
  /** A client URL that has responded. */
  readonly url: string;
}

/**
 * Finds the alarms that clients will meet at the promoted standby. A promotion clears the source's
 * NOSPACE alarm, but a full member raises its own at the first write. CORRUPT is not cleared,
 * because the standby may have been seeded from the corrupt member.
 *
 * Returns undefined if no client port responds in time. Never rejects.
 */
export async function findStandbyAlarms(
  context: Context,
  options: ClientPortsOptions,
  isPromoted: boolean,
  until: AbortSignal,
): Promise<StandbyAlarms | undefined> {
  const signal = withTimeout(until, TIMEOUT_MS);
  const ask = <T>(answer: Promise<T>): Promise<T | undefined> =>
    orAborted(answer, signal).catch((error: unknown) => {
      context.logger.info({ reason: errorText(error) }, "could not read the standby's alarms");
      return undefined;
    });
  using finder = new ClientPorts(context, options);
  const ports = await ask(finder.findResponding());
  if (ports?.[0] === undefined) return undefined;
  const [raised = [], ...full] = await Promise.all([
    ask(readAlarms(ports, signal)),
    ...ports.map(port => ask(isFull(port))),
  ]);
  const alarms = new Set(raised);
  const isSourceFull = !isPromoted && alarms.delete('NOSPACE');
  if (full.includes(true)) alarms.add('NOSPACE');
  return { alarms: [...alarms], isSourceFull, url: new URL(ports[0].url).origin };
}

async function readAlarms(
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<readonly AlarmName[]> {
  const { errors } = await tryEachPort(ports, client => {
    signal.throwIfAborted();
    client.requiresLeader = false;
    return orAborted(client.status(), signal);
  });
  return alarmsIn(errors);
}

async function isFull(port: ClientPort): Promise<boolean> {
  const size = databaseSizeFromMetrics(await port.metrics());
  return size?.quotaBytes !== undefined && isOverQuota(size.bytes, size.quotaBytes);
}
