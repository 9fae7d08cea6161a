import { hash } from 'node:crypto';
import { dirname, join, parse } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { configFolders, isConfigName, ownNameOf, pathForName } from '../config/names.ts';
import { type Config, OPTIONS } from '../config/options.ts';
import { unitOf } from '../config/systemd.ts';
import { portOf } from '../config/virtual-urls.ts';

/* What follows from a configuration's name, or from the path of its file. Pure. */

/** Returns the file for `init --name` without --out, or undefined without a name of its own. */
export function fileForName(given: unknown, environment: NodeJS.ProcessEnv): string | undefined {
  const name = given ? ownNameOf({ name: String(given) }) : undefined;
  if (name === undefined) return undefined;
  if (isConfigName(name)) return pathForName(name, environment);
  const text = `--name=${JSON.stringify(name)} cannot name a configuration: use up to 40 lowercase letters, digits, dashes or underscores, starting with a letter or digit, but not "config" or "gateway". To name only the learner, add --out`;
  throw new SyncerError('CONFIG_INVALID', text, { option: 'name' });
}

/** Returns the name by which commands find this file, if there is one. */
export function impliedName(out: string, environment: NodeJS.ProcessEnv): string | undefined {
  const { dir, name, ext } = parse(out);
  const isNamed = configFolders(environment).includes(dir) && ext === '.yaml' && isConfigName(name);
  return isNamed ? name : undefined;
}

/** The systemd unit's directory, another one in /var/lib for a file under /etc, or else one beside the file. */
export function dataDirFor(out: string): string {
  const stem = join(dirname(out), parse(out).name);
  if (!out.startsWith('/etc/')) return `${stem}.data`;
  // No name has a dot, so the second form is never a named configuration's.
  return `/var/lib/${unitOf(out) ?? `etcd-syncer@${stem.slice(1).replaceAll('/', '.')}`}`;
}

/**
 * Returns the port that a gateway gets if it is free. Gateways' files are copied between hosts, so a port
 * that followed the order of `init` would lead an application to another cluster.
 */
export function gatewayPortFor(out: string, config: Pick<Config, 'name' | 'listenAddr'>): number {
  const isGiven = config.listenAddr !== OPTIONS.listenAddr.default;
  if (isGiven || ownNameOf(config) !== parse(out).name) return portOf(config.listenAddr);
  return 24_000 + (hash('sha256', config.name, 'buffer').readUInt32BE() % 5_000);
}
