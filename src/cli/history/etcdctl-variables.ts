import {
  CONNECTION_VARIABLES,
  type Credentials,
  ETCDCTL_DEFAULT_ENDPOINT,
  inheritCredentials,
} from '../../config/etcdctl.ts';
import { findListed, impliesTls, withScheme } from '../../config/schemes.ts';
import { parseBoolean, url } from '../../config/values.ts';
import type { EtcdctlFlags } from './etcdctl-flags.ts';
import { endpointsOf, parseEndpoints, splitEndpoints } from './flags.ts';

/* Decides which of etcdctl's variables and defaults apply to a command. It does no I/O. */

export interface Invocation {
  readonly flags: EtcdctlFlags;
  readonly environment: NodeJS.ProcessEnv;
  /** From etcd-syncer's own flags, variables and file. */
  readonly credentials: Credentials;
  /** The flag, other than --endpoints, that already says what the command acts on. */
  readonly target: string | undefined;
  /** True if a pair is configured, whose clusters have their own credentials. */
  readonly hasPair: boolean;
}

export interface Inherited {
  readonly endpoints: readonly string[] | undefined;
  readonly added: Credentials;
  /** Say which variables are used, and which are not. */
  readonly notes: readonly string[];
}

export function applyVariables(invocation: Invocation): Inherited {
  const { flags, environment, credentials } = invocation;
  const present = CONNECTION_VARIABLES.filter(name => environment[name]);
  const reason = reasonToIgnore(invocation);
  const usable = reason === undefined ? environment : {};
  const { added, used } = inheritCredentials(credentials, usable, flags.sourcePki !== undefined);
  const named =
    endpointsOf(flags) ??
    parseEndpoints(usable.ETCDCTL_ENDPOINTS || undefined, 'ETCDCTL_ENDPOINTS');
  const all = { ...credentials, ...added };
  const meansCluster = flags.fromCluster || impliesTls(all) || all.sourceUser !== undefined;
  const isDefault = meansCluster && named === undefined && reason === undefined;
  const transport = flags.insecureTransport ?? usable.ETCDCTL_INSECURE_TRANSPORT;
  const forcesTls = parseBoolean(String(transport)) === false;

  const applied = present.filter(
    name => usable[name] && (used.includes(name) || /_(ENDPOINTS|TRANSPORT)$/.test(name)),
  );
  const ignored = present.filter(name => !applied.includes(name));
  const notes = [
    applied.length > 0 && `using ${applied.join(', ')}`,
    ignored.length > 0 && `ignoring ${ignored.join(', ')}${reason ? `, because ${reason}` : ''}`,
    isDefault && `using etcdctl's default endpoint, ${ETCDCTL_DEFAULT_ENDPOINT}`,
  ];
  const endpoints = isDefault ? [ETCDCTL_DEFAULT_ENDPOINT] : named;
  return {
    endpoints: endpoints?.map(each =>
      forcesTls || findInVariable(each, usable)?.startsWith('https:')
        ? withScheme(each, true)
        : each,
    ),
    added,
    notes: notes.filter(each => typeof each === 'string'),
  };
}

function reasonToIgnore({ flags, environment, target, hasPair }: Invocation): string | undefined {
  const { ETCDCTL_ENDPOINTS: theirs, ETCDCTL_DISCOVERY_SRV: domain } = environment;
  const given = endpointsOf(flags);
  if (hasPair || (given === undefined && target !== undefined))
    return `this command uses ${target}${theirs ? '. For the cluster of the variables, pass --endpoints="$ETCDCTL_ENDPOINTS" instead' : ''}`;
  if (domain)
    return 'SRV records are not looked up: unset ETCDCTL_DISCOVERY_SRV, and pass --endpoints';
  if (given === undefined || !theirs) return undefined;
  const other = given.find(each => findInVariable(each, environment) === undefined);
  return other && `${other} is not in ETCDCTL_ENDPOINTS, and may be another cluster`;
}

/** Returns the URL under which etcdctl would reach the endpoint, if ETCDCTL_ENDPOINTS lists it. */
function findInVariable(endpoint: string, environment: NodeJS.ProcessEnv): string | undefined {
  const { ETCDCTL_ENDPOINTS = '', ETCDCTL_CACERT, ETCDCTL_CERT } = environment;
  const listed = splitEndpoints(ETCDCTL_ENDPOINTS).flatMap(each => url.safeParse(each).data ?? []);
  const urls = listed.map(each => withScheme(each, Boolean(ETCDCTL_CACERT || ETCDCTL_CERT)));
  // Other settings can also turn TLS on for an address without a scheme.
  return findListed(endpoint, [...urls, ...listed.map(each => withScheme(each, true))]);
}
