import { findExtraAccess } from '../../client-apps/certificates/extra-access.ts';
import { type ClusterAccess, observeMembers } from '../../client-apps/certificates/observe.ts';
import { tryPrimaryToken } from '../../client-apps/survey/try-token.ts';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf, tlsFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { PlannedCluster, SwitchoverPlan } from '../records/switchover-record.ts';

/*
 * etcd authenticates a request only at the member that receives it. Once the old primary forwards
 * writes, whatever it accepts therefore counts at the new one. Users and passwords are replicated, but
 * TLS settings and the key that signs JWTs are each cluster's own.
 */

const LOGIN_TIMEOUT_MS = 5_000;

/**
 * Returns the plan with its `extraAccess`. It uses only handshakes and one login.
 *
 * @param context its configuration is that of the direction before the plan
 * @param next the configuration of the direction after it
 */
export async function withExtraAccess(
  context: Context,
  plan: SwitchoverPlan,
  next: Config,
  signal: AbortSignal,
): Promise<SwitchoverPlan> {
  const { config } = context;
  const comparisons = [
    comparePorts(clientPorts(config), clientPorts(next)),
    comparePorts(peerPorts(config, plan.source), peerPorts(next, plan.standby)),
    orAborted(compareTokens(context, next), withTimeout(signal, LOGIN_TIMEOUT_MS)),
  ];
  const unknown = (error: unknown): string =>
    `the clusters' credentials could not be compared (${errorText(error)})`;
  const found = await Promise.all(comparisons.map(each => each.catch(unknown)));
  return { ...plan, extraAccess: found.find(text => text !== undefined) };
}

/** Returns the warning for an operator whose --forward-writes overrules the comparison. */
export function warnOfExtraAccess({ extraAccess }: SwitchoverPlan, next: Config): string[] {
  if (extraAccess === undefined || !next.forwardWrites) return [];
  return [
    `${extraAccess}. --forward-writes lets the old primary's access count there all the same`,
  ];
}

function clientPorts(config: Config): ClusterAccess {
  const endpoints = ownEndpoints('source', config).map(urlOf);
  return { endpoints, files: tlsFilesOf('source', config) };
}

function peerPorts(config: Config, { real }: PlannedCluster): ClusterAccess {
  const endpoints = real.flatMap(({ peerUrls }) => peerUrls.slice(0, 1));
  return { endpoints, files: peerFilesOf(config) };
}

async function comparePorts(old: ClusterAccess, next: ClusterAccess): Promise<string | undefined> {
  const ports = await observeMembers([old, next], [old.files]);
  const count = old.endpoints.length;
  return findExtraAccess(ports.slice(0, count), ports.slice(count));
}

/** Without a password, etcd-syncer gets no token to try. */
async function compareTokens(context: Context, next: Config): Promise<string | undefined> {
  if (context.config.sourceUser === undefined) return undefined;
  using client = await sourceCluster(context).connect();
  const config = { ...context.config, destEndpoints: next.sourceEndpoints };
  const trial = await tryPrimaryToken({ ...context, config }, client);
  if (trial === 'invalid') return 'the old primary accepts JWTs that the new primary does not';
  return trial === 'untried'
    ? "the old primary's JWTs could not be tried at the new one"
    : undefined;
}
