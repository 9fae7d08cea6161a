import { GATEWAY_USER } from '../../base/model/auth.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Config } from '../../config/options.ts';
import { stepCommand } from '../../config/suggestions.ts';
import { installedUnitOf } from '../../config/systemd.ts';
import type { GatewaySetup, WrittenGateway } from '../../init/gateway-files.ts';
import type { GatewayRenewal } from '../../init/renew-gateway.ts';
import { OPTION_PREFIXES, SIDE_NAMES } from '../../init/request.ts';
import { details } from '../terminal/verbose.ts';
import { signingCommands } from './init-certificates.ts';
import type { Step } from './init-steps.ts';

/* What `init` prints about the gateway. */

/** @param config as it was written to the service's file */
export function gatewaySteps(gateway: GatewaySetup, config: Config): Step[] {
  if (gateway.kind === 'impossible')
    return [
      [`Plan how to redirect clients. A gateway cannot move clients, because ${gateway.obstacle}.`],
    ];
  if (gateway.kind === 'other file')
    return [
      [
        `Check ${gateway.file}, which already configures a gateway, and is unchanged. If it is not for these clusters and this mode, delete it and ${config.config}, and repeat this command.`,
      ],
    ];
  const { file, fileList, listenAddr } = gateway;
  const unit = installedUnitOf(config.config, 'etcd-syncer-gateway');
  const start = unit
    ? [
        `Start a gateway at ${listenAddr}, with the files listed in ${fileList}.`,
        ...details(
          `  tar -cPT ${shellQuote(fileList)} | ssh HOST tar -xP`,
          `  ssh HOST systemctl enable --now ${unit}`,
        ),
      ]
    : [
        `Start a gateway at ${listenAddr} with \`${stepCommand('gateway', file).trim()}\`.`,
        ...details(`On another host, it needs the files listed in ${fileList}.`),
      ];
  return [...certificateSteps(gateway, config), ...loginSteps(gateway, config), start];
}

function certificateSteps(
  { file, identities, unsigned, rejecting }: WrittenGateway,
  config: Config,
): Step[] {
  const shared = OPTION_PREFIXES.filter(
    side => config[`${side}Cert`] !== undefined && !identities[side],
  );
  return [
    ...shared.map(side => [
      `Give the gateway a client certificate of its own in ${file}, before you copy it to another host. Without --${side}-pki, it shares ${config[`${side}Cert`]} with the service.`,
    ]),
    ...rejecting.map(side => [
      `Set ${side}-cert and ${side}-key in ${file} to a client certificate that the ${SIDE_NAMES[side]} accepts. The gateway will not work yet, because the ${SIDE_NAMES[side]} rejects ${identities[side]?.cert}.`,
    ]),
    ...unsigned.map(request => signingCommands([request])),
  ];
}

/** For `init --renew`. Empty if the gateways have the login that they need. */
export function renewalSteps(gateway: GatewayRenewal): Step[] {
  const { fileList, config, isChanged, mustKeepUser } = gateway;
  const login = loginSteps(gateway, config);
  if (!isChanged) return login;
  const unit = installedUnitOf(config.config, 'etcd-syncer-gateway');
  const keep = `Add ${GATEWAY_USER} to dest-keep-users in ${config.config}, and restart etcd-syncer.`;
  return [
    mustKeepUser ? [keep] : [],
    ...login,
    unit
      ? [
          "Copy the gateway's files to each of its hosts, and restart it. Until then, it cannot follow a failover:",
          `  tar -cPT ${shellQuote(fileList)} | ssh HOST tar -xP`,
          '  ssh HOST systemctl daemon-reload',
          `  ssh HOST systemctl restart ${unit}`,
        ]
      : [
          `Restart each gateway with the files listed in ${fileList}. Until then, it cannot follow a failover.`,
        ],
  ];
}

export function loginSteps(
  { login, passwordFile }: Pick<WrittenGateway, 'login' | 'passwordFile'>,
  config: Config,
): Step[] {
  const password = `Copy the password of the existing user ${GATEWAY_USER} to ${passwordFile}, with mode 0600.`;
  return [
    ...(login.needsPassword ? [[password]] : []),
    ...login.scripts.map(({ side, role, path, asService }) => [
      asService
        ? `Create the gateways' read-only user at the ${role}. This needs etcdctl:`
        : `Create the gateways' read-only user. ${config[`${side}User`]} may not create users at the ${role}, so export ETCDCTL_USER and ETCDCTL_PASSWORD for a user with the root role there, and run:`,
      `  sh ${shellQuote(path)}`,
    ]),
  ];
}
