import type { CheckName } from '../../base/errors/check-name.ts';
import { type Finding, ok, skipped, unread, warning } from '../../base/errors/finding.ts';
import type { Member } from '../../base/model/changes.ts';
import { formatBytes } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import { databaseSizeFromMetrics } from '../../download/database-sizes.ts';
import { assumedQuota } from '../../download/transfer-limit.ts';
import { type Limit, maxRequestBytes } from '../../etcd/client/request-limits.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import { type ClientPort, ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';

const QUOTA = 'standby quota';
const BYTES = 'limit of bytes';

/**
 * Compares the standby's limits with the source's, for `preflight`. Entries from raft bypass them, so
 * a lower one shows only after a promotion, when the standby rejects its clients' writes. Replication
 * needs no client port at the standby, so the checks are skipped if none is open.
 */
export async function checkLimits(
  context: Context,
  source: SourceAccess,
  voters: readonly Member[],
  standby: ClientPortsOptions,
): Promise<readonly Finding[]> {
  using clientPorts = new ClientPorts(context, standby);
  const found = await Promise.allSettled(standby.members.map(each => clientPorts.findFor(each)));
  const ports = found.flatMap(result => (result.status === 'fulfilled' ? result.value[0] : []));
  return [
    await checkQuota(source, voters, ports).catch(error =>
      unread(QUOTA, 'could not read it', error),
    ),
    await checkRequestLimit(source, ports).catch(error =>
      unread(BYTES, 'could not read it', error),
    ),
  ];
}

async function checkQuota(
  { sizes }: SourceAccess,
  voters: readonly Member[],
  ports: readonly ClientPort[],
): Promise<Finding> {
  const atSource = await sizes.read(voters);
  const pages = await Promise.all(ports.map(port => port.metrics()));
  const atStandby = pages.flatMap(page => databaseSizeFromMetrics(page) ?? []);
  if (atSource.length === 0 || atStandby.length === 0)
    return unmeasured(QUOTA, '--quota-backend-bytes');
  const needed = Math.max(...atSource.map(assumedQuota));
  const smallest = Math.min(...atStandby.map(assumedQuota));
  const text = describe(smallest, needed);
  return smallest < needed ? warning(QUOTA, 'STANDBY_SPACE', text) : ok(QUOTA, text);
}

async function checkRequestLimit(
  { client }: SourceAccess,
  ports: readonly ClientPort[],
): Promise<Finding> {
  const needed = client && (await maxRequestBytes(client))?.value;
  const atStandby = (await Promise.all(ports.map(limitAt))).flatMap(limit => limit?.value ?? []);
  if (needed === undefined || atStandby.length === 0)
    return unmeasured(BYTES, '--max-request-bytes');
  const smallest = Math.min(...atStandby);
  const text = describe(smallest, needed);
  return smallest < needed ? warning(BYTES, 'LIMITS_DIFFER', text) : ok(BYTES, text);
}

/** A member checks the size first, so this needs neither a leader nor a login. */
async function limitAt(port: ClientPort): Promise<Limit | undefined> {
  using client = port.connect({ isAnonymous: true });
  client.requiresLeader = false;
  return await maxRequestBytes(client);
}

function describe(atStandby: number, atSource: number): string {
  return `${formatBytes(atStandby)} at the standby, ${formatBytes(atSource)} at the primary`;
}

function unmeasured(check: CheckName, flag: string): Finding {
  const text = `could not read it at the client ports of both clusters: give the standby's members the same ${flag} as the primary's`;
  return skipped(check, text);
}
