import { dirname, join, parse } from 'node:path';
import { shellQuote } from '../base/util/shell-quote.ts';
import { ETCDCTL_VARIABLES, type Side } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import type { Choice, Facts } from './facts.ts';
import { SIDES } from './request.ts';

/* The commands that start a gateway for a new pair, with a login that reads no application data. Pure. */

export const GATEWAY_USER = 'etcd-syncer-gateway';

/** For a mirror. The source counts too, since a failback makes it the standby. */
export function chooseGatewayLogin({ config, source, dest }: Facts): Choice[] {
  const isCopied = source.hasAuth && config.auth === 'replicate' && config.prefix.length === 0;
  if (!(isCopied && source.contents && dest.contents)) return [];
  if (![source.contents, dest.contents].some(({ version }) => version.startsWith('3.4.')))
    return [];
  const reason =
    'Passwords cannot be copied to etcd 3.4, so each cluster has its own login for gateways.';
  return [
    { reason, settings: { destKeepUsers: [...new Set([...config.destKeepUsers, GATEWAY_USER])] } },
  ];
}

/** @param config as it was written to `out` */
export function gatewaySteps(config: Config, facts: Facts, out: string): string[] {
  const { destPrefix, noDestPrefix, prefix, dataDir } = config;
  if (noDestPrefix || (destPrefix !== undefined && destPrefix !== prefix.join()))
    return ['A gateway cannot move clients, because the keys have other names at the standby.'];
  const file = shellQuote(join(dirname(out), `${parse(out).name}.gateway-password`));
  const { created, used } = loginSides(config, facts);
  const missing = created.filter(side => !facts[side].hasGatewayUser);
  const password =
    missing.length < created.length
      ? [`The user ${GATEWAY_USER} already exists. Copy its password to ${file}, with mode 0600.`]
      : [
          'Create a read-only login for gateways:',
          `  (umask 077; set -C; head -c 18 /dev/urandom | base64 > ${file})`,
        ];
  const login = [...password, ...missing.flatMap(side => createLogin(side, config, file))];
  const flags = [
    `--config=${shellQuote(out)} --data-dir=${shellQuote(dataDir.suggestedForGateway.path)}`,
    ...used.map(side => `--${side}-user=${GATEWAY_USER} --${side}-password-file=${file}`),
  ];
  return [
    ...(created.length > 0 ? login : []),
    `Once etcd-syncer runs, start a gateway. Clients of ${config.listenAddr} then follow the primary (docs/2-set-up/gateway.md):`,
    `  etcd-syncer gateway ${flags.join(' ')}`,
  ];
}

/** Where the login cannot be created, the gateway keeps that of the service. */
function loginSides(config: Config, facts: Facts): Record<'created' | 'used', readonly Side[]> {
  const copiesUsers = config.mode === 'replica' || config.auth === 'replicate';
  const created = SIDES.filter(
    side => facts[side].hasAuth && facts[side].contents && (side === 'source' || !copiesUsers),
  );
  const isCopied = created.length > 0 && copiesUsers && config.prefix.length === 0;
  if (isCopied && config.destKeepUsers.includes(GATEWAY_USER))
    return { created: SIDES, used: SIDES };
  return { created, used: isCopied ? SIDES : created };
}

/** Variables keep the password out of the process list, and replace any that the shell has. */
function createLogin(side: Side, config: Config, passwordFile: string): string[] {
  const names = ['Endpoints', 'Cacert', 'Cert', 'Key', 'User'] as const;
  const variables = names.flatMap(name => {
    const value = config[`${side}${name}`];
    return value ? `${ETCDCTL_VARIABLES[`source${name}`]}=${shellQuote(String(value))}` : [];
  });
  const rootFile = config[`${side}PasswordFile`];
  if (config[`${side}User`] && rootFile)
    variables.push(`ETCDCTL_PASSWORD="$(cat ${shellQuote(rootFile)})"`);
  return [
    `  (export ${variables.join(' ')}`,
    `   etcdctl role add ${GATEWAY_USER}`,
    `   etcdctl role grant-permission --prefix ${GATEWAY_USER} read ${shellQuote(config.checkpointPrefix)}`,
    `   etcdctl user add ${GATEWAY_USER} --interactive=false < ${passwordFile}`,
    `   etcdctl user grant-role ${GATEWAY_USER} ${GATEWAY_USER})`,
  ];
}
