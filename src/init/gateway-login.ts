import { shellQuote } from '../base/util/shell-quote.ts';
import { ETCDCTL_VARIABLES, type OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { GATEWAY_USER } from './gateway-plan.ts';

/**
 * Returns a script that creates the gateways' user at one cluster, since `init` itself changes neither.
 * Variables keep the password out of the process list, and replace any that the shell has.
 *
 * @param asService false if the service's login may not create users, so that the caller must supply one
 */
export function loginScript(
  side: OptionPrefix,
  config: Config,
  passwordFile: string,
  asService: boolean,
): string {
  const names = [
    'Endpoints',
    'Cacert',
    'Cert',
    'Key',
    ...(asService ? ['User' as const] : []),
  ] as const;
  const variables = names.flatMap(name => {
    const value = config[`${side}${name}`];
    return value ? `${ETCDCTL_VARIABLES[`source${name}`]}=${shellQuote(String(value))}` : [];
  });
  const rootFile = config[`${side}PasswordFile`];
  if (asService && config[`${side}User`] && rootFile)
    variables.push(`ETCDCTL_PASSWORD="$(cat ${shellQuote(rootFile)})"`);
  return `${[
    "# Written by `etcd-syncer init`. Creates a user that may read only etcd-syncer's own keys.",
    'set -e',
    ...variables.map(variable => `export ${variable}`),
    `etcdctl role get ${GATEWAY_USER} >/dev/null 2>&1 || etcdctl role add ${GATEWAY_USER}`,
    `etcdctl role grant-permission --prefix ${GATEWAY_USER} read ${shellQuote(config.checkpointPrefix)}`,
    `etcdctl user get ${GATEWAY_USER} >/dev/null 2>&1 ||`,
    `  etcdctl user add ${GATEWAY_USER} --interactive=false <${shellQuote(passwordFile)}`,
    `etcdctl user grant-role ${GATEWAY_USER} ${GATEWAY_USER}`,
    `export ETCDCTL_USER=${GATEWAY_USER} ETCDCTL_PASSWORD="$(cat ${shellQuote(passwordFile)})"`,
    `etcdctl get ${shellQuote(config.checkpointPrefix)} >/dev/null || {`,
    `  echo ${shellQuote(`If the user already existed, copy its password to ${passwordFile}.`)} >&2`,
    '  exit 1',
    '}',
  ].join('\n')}\n`;
}
