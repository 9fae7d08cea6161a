import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Config } from '../../config/options.ts';
import { isServiceConfig } from '../../config/systemd.ts';
import type { GatewaySetup, WrittenGateway } from '../../init/gateway-files.ts';
import { GATEWAY_USER } from '../../init/gateway-plan.ts';
import { OPTION_PREFIXES, SIDE_NAMES } from '../../init/request.ts';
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
  const clients = `Clients of ${listenAddr} then follow the primary:`;
  return [
    ...certificateSteps(gateway, config),
    ...loginSteps(gateway, config),
    isServiceConfig(config.config)
      ? [
          `Start a gateway on each application's host, which needs the package too. ${clients}`,
          `  tar -cPT ${shellQuote(fileList)} | ssh HOST tar -xP`,
          '  ssh HOST systemctl enable --now etcd-syncer-gateway',
        ]
      : [
          `Start a gateway, here or on any host that has the files listed in ${fileList}. ${clients}`,
          `  etcd-syncer gateway --config=${shellQuote(file)}`,
        ],
  ];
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

export function loginSteps({ login, passwordFile }: WrittenGateway, config: Config): Step[] {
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
