import { ETCDCTL_VARIABLES, passwordVariable } from './load.ts';
import type { Config } from './options.ts';

/* How etcdctl reads its variables. */

export const ETCDCTL_DEFAULT_ENDPOINT = '127.0.0.1:2379';

/** The variables that decide where and how etcdctl connects, including the unsupported ones. */
export const CONNECTION_VARIABLES: readonly string[] = [
  ...Object.values(ETCDCTL_VARIABLES),
  'ETCDCTL_PASSWORD',
  'ETCDCTL_INSECURE_TRANSPORT',
  'ETCDCTL_INSECURE_SKIP_TLS_VERIFY',
  'ETCDCTL_DISCOVERY_SRV',
];

export type Credentials = Partial<
  Pick<Config, 'sourceCacert' | 'sourceCert' | 'sourceKey' | 'sourceUser' | 'sourcePasswordFile'>
>;

/**
 * Returns what etcdctl's variables add to the given credentials, and the names of those variables.
 *
 * @param hasAllFiles true if no certificate file may be added
 */
export function inheritCredentials(
  given: Credentials,
  environment: NodeJS.ProcessEnv,
  hasAllFiles: boolean,
): { readonly added: Credentials; readonly used: readonly string[] } {
  const added: Partial<Record<keyof Credentials, string>> = {};
  const used: string[] = [];
  const files = hasAllFiles ? [] : (['sourceCacert', 'sourceCert', 'sourceKey'] as const);
  for (const name of [...files, 'sourceUser'] as const) {
    const variable = ETCDCTL_VARIABLES[name] ?? '';
    const value = environment[variable];
    if (!value || given[name] !== undefined) continue;
    added[name] = value;
    used.push(variable);
  }
  const { ETCDCTL_USER: owner, ETCDCTL_PASSWORD: password } = environment;
  const user = given.sourceUser ?? added.sourceUser;
  const hasOwnPassword =
    user?.includes(':') ||
    given.sourcePasswordFile !== undefined ||
    (given.sourceUser !== undefined && passwordVariable('source', environment) !== undefined);
  if (!user || !password || hasOwnPassword || (owner && owner !== user)) return { added, used };
  return {
    added: { ...added, sourceUser: `${user}:${password}` },
    used: [...used, 'ETCDCTL_PASSWORD'],
  };
}
