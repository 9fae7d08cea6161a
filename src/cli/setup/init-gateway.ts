import { dirname } from 'node:path';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { ETCDCTL_VARIABLES, type OptionPrefix } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { isServiceConfig } from '../../config/systemd.ts';
import type { Facts } from '../../init/facts.ts';
import type { GatewaySetup, WrittenGateway } from '../../init/gateway-files.ts';
import { GATEWAY_USER, gatewayLogins } from '../../init/gateway-plan.ts';
import { OPTION_PREFIXES, SIDE_NAMES } from '../../init/request.ts';
import { signingCommands } from './init-certificates.ts';

/* What `init` prints about the gateway. */

const GUIDE = 'docs/2-set-up/gateway.md';
const START_UNIT = 'systemctl daemon-reload && systemctl enable --now etcd-syncer-gateway';

/** @param config as it was written to the service's file */
export function gatewaySteps(gateway: GatewaySetup, config: Config, facts: Facts): string[] {
  if (gateway.kind === 'impossible')
    return [`A gateway cannot move clients, because ${gateway.obstacle}.`];
  if (gateway.kind === 'other file')
    return [
      `${gateway.file} already configures a gateway, and is unchanged. If it is not for these clusters and this mode, delete it and ${config.config}, and repeat this command.`,
    ];
  const { file, listenAddr } = gateway;
  return [
    `${file} configures a gateway, for this host or any other.`,
    ...certificateSteps(gateway, config),
    ...loginSteps(shellQuote(gateway.passwordFile), config, facts),
    `Once etcd-syncer runs, start the gateway. Clients of ${listenAddr} then follow the primary (${GUIDE}):`,
    isServiceConfig(config.config)
      ? `  ${START_UNIT}`
      : `  etcd-syncer gateway --config=${shellQuote(file)}`,
  ];
}

function certificateSteps(
  { file, identities, unsigned, rejecting }: WrittenGateway,
  config: Config,
): string[] {
  const folders = new Set(Object.values(identities).map(({ cert }) => dirname(cert)));
  const shared = OPTION_PREFIXES.filter(
    side => config[`${side}Cert`] !== undefined && !identities[side],
  );
  return [
    ...[...folders].map(
      folder => `  Its own client certificates are in ${folder}, and --renew renews them too.`,
    ),
    ...shared.map(
      side =>
        `  Without --${side}-pki, it shares ${config[`${side}Cert`]} with the service. Give it a client certificate of its own before you copy it to another host.`,
    ),
    ...rejecting.map(
      side =>
        `The gateway will not work yet, because the ${SIDE_NAMES[side]} rejects ${identities[side]?.cert}. Set ${side}-cert and ${side}-key in ${file} to a client certificate that it accepts.`,
    ),
    ...signingCommands(unsigned),
  ];
}

function loginSteps(passwordFile: string, config: Config, facts: Facts): string[] {
  const { created } = gatewayLogins(facts, config.mode);
  if (created.length === 0) return [];
  const missing = created.filter(side => !facts[side].hasGatewayUser);
  const password =
    missing.length < created.length
      ? [
          `The user ${GATEWAY_USER} already exists. Copy its password to ${passwordFile}, with mode 0600.`,
        ]
      : [
          'Create a read-only login for gateways:',
          `  (umask 077; set -C; head -c 18 /dev/urandom | base64 > ${passwordFile})`,
        ];
  const hasRoot = (side: OptionPrefix): boolean => facts[side].contents !== undefined;
  return [
    ...password,
    ...missing.filter(hasRoot).flatMap(side => createLogin(side, config, passwordFile, true)),
    ...missing
      .filter(side => !hasRoot(side))
      .flatMap(side => [
        `${config[`${side}User`]} may not create users at the ${SIDE_NAMES[side]}. Export ETCDCTL_USER and ETCDCTL_PASSWORD for a user with the root role there, and run:`,
        ...createLogin(side, config, passwordFile, false),
      ]),
  ];
}

/** Variables keep the password out of the process list, and replace any that the shell has. */
function createLogin(
  side: OptionPrefix,
  config: Config,
  passwordFile: string,
  asService: boolean,
): string[] {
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
  return [
    `  (export ${variables.join(' ')}`,
    `   etcdctl role add ${GATEWAY_USER}`,
    `   etcdctl role grant-permission --prefix ${GATEWAY_USER} read ${shellQuote(config.checkpointPrefix)}`,
    `   etcdctl user add ${GATEWAY_USER} --interactive=false < ${passwordFile}`,
    `   etcdctl user grant-role ${GATEWAY_USER} ${GATEWAY_USER})`,
  ];
}
