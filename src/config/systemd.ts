import { existsSync } from 'node:fs';
import { SyncerError } from '../base/errors/errors.ts';
import { printable } from '../base/util/printable.ts';

/* What the program knows about the packaged units in deploy/systemd. */

export const PACKAGED_CONFIG = '/etc/etcd-syncer/config.yaml';
export const DROP_IN_FOLDER = '/etc/systemd/system/etcd-syncer.service.d';
/** systemd allocates it at each start, unless the host has a user of this name. */
export const SERVICE_USER = 'etcd-syncer';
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

/** Returns the lines that give the service, which runs as a dynamic user, a copy of a file. */
export function credentialLines(name: string, variable: string, path: string): string[] {
  return [
    `LoadCredential=init-${name}:${unitPath(path)}`,
    `Environment=${variable}=/run/credentials/%n/init-${name}`,
  ];
}

/** A line break would start a directive, and a final backslash would swallow the next one. */
export function unitPath(path: string): string {
  if (printable(path) === path && !path.includes('\\')) return path.replaceAll('%', '%%');
  const text = `systemd cannot read the path ${JSON.stringify(path)}: rename the file`;
  throw new SyncerError('CONFIG_INVALID', text);
}
