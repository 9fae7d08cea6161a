import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { environmentName, OPTIONS, type OptionName } from './options.ts';

/* What the program knows about the packaged units in deploy/systemd. */

export const PACKAGED_CONFIG = '/etc/etcd-syncer/config.yaml';
export const DROP_IN_FOLDER = '/etc/systemd/system/etcd-syncer.service.d';
export const GATEWAY_CONFIG = '/etc/etcd-syncer/gateway.yaml';
export const GATEWAY_DROP_IN_FOLDER = '/etc/systemd/system/etcd-syncer-gateway.service.d';
export const GATEWAY_DATA_DIR = '/var/lib/etcd-syncer-gateway';

/** True if this is the packaged unit's configuration file, on a host that runs systemd. */
export function isServiceConfig(path: string | undefined): boolean {
  return path === PACKAGED_CONFIG && existsSync('/run/systemd/system');
}

/** True for the packaged gateway's configuration file, and for the others that `init` writes. */
export function isGatewayFile(path = ''): boolean {
  return path === GATEWAY_CONFIG || path.endsWith('.gateway.yaml');
}

/** The command to suggest for starting etcd-syncer with this configuration file. */
export function startCommand(path: string | undefined): string {
  return isServiceConfig(path) ? '`systemctl enable --now etcd-syncer`' : '`etcd-syncer run`';
}

/** Returns a drop-in that gives the service, which runs as a dynamic user, a copy of each file. */
export function credentialsDropIn(files: readonly (readonly [OptionName, string])[]): string {
  const lines = files.flatMap(([name, path]) => {
    const { flag } = OPTIONS[name];
    return [
      `LoadCredential=init-${flag}:${resolve(path).replaceAll('%', '%%')}`,
      `Environment=${environmentName(flag)}=/run/credentials/%n/init-${flag}`,
    ];
  });
  return `${['# Written by `etcd-syncer init`.', '[Service]', ...lines].join('\n')}\n`;
}
