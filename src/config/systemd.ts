import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { printable } from '../base/util/printable.ts';
import { isConfigName, SYSTEM_FOLDER } from './names.ts';

/* What the program knows about the packaged units in deploy/systemd. */

export const PACKAGED_CONFIG = '/etc/etcd-syncer/config.yaml';
/** systemd allocates it at each start, unless the host has a user of this name. */
export const SERVICE_USER = 'etcd-syncer';
export const GATEWAY_CONFIG = '/etc/etcd-syncer/gateway.yaml';
export const GATEWAY_DATA_DIR = '/var/lib/etcd-syncer-gateway';

type Unit = 'etcd-syncer' | 'etcd-syncer-gateway' | 'etcd-syncer-kit';

/**
 * Returns the packaged unit, or the instance of its template, that belongs to a service's
 * configuration file. Its state directory in /var/lib has the same name.
 */
export function unitOf(path: string | undefined, unit: Unit = 'etcd-syncer'): string | undefined {
  if (path === PACKAGED_CONFIG) return unit;
  const name = basename(path ?? '', '.yaml');
  const isNamed = isConfigName(name) && path === `${SYSTEM_FOLDER}/${name}.yaml`;
  return isNamed ? `${unit}@${name}` : undefined;
}

/** Like `unitOf`, but only on a host that runs systemd. */
export function installedUnitOf(path: string | undefined, unit?: Unit): string | undefined {
  return existsSync('/run/systemd/system') ? unitOf(path, unit) : undefined;
}

/** Returns the drop-in that `init` writes. */
export function dropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.service.d/init.conf`;
}

/** True for the packaged gateway's configuration file, and for the others that `init` writes. */
export function isGatewayFile(path = ''): boolean {
  return path === GATEWAY_CONFIG || path.endsWith('.gateway.yaml');
}

/** The command to suggest for starting etcd-syncer with this configuration file. */
export function startCommand(path: string | undefined): string {
  const unit = installedUnitOf(path);
  return unit ? `\`systemctl enable --now ${unit}\`` : '`etcd-syncer run`';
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
