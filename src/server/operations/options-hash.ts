import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import type { Config } from '../../config/options.ts';
import { DESTINATION_OPTIONS } from '../../config/options/destination.ts';
import { REPLICATION_OPTIONS } from '../../config/options/replication.ts';
import { SOURCE_OPTIONS } from '../../config/options/source.ts';

const OPTIONS = { ...SOURCE_OPTIONS, ...DESTINATION_OPTIONS, ...REPLICATION_OPTIONS };
/**
 * systemd gives the service its own copies of keys and passwords, so their paths differ from a
 * command's. The certificate or the user's name identifies a login without them.
 */
const SECRET_FILES = /^(source|dest)(Key|PasswordFile)$/;
const NAMES = Object.keys(OPTIONS).filter(name => !SECRET_FILES.test(name)) as (keyof Config)[];

/**
 * An operation depends on the options that name the clusters, their keys and logins, and the folder
 * for its saves. Two processes with the same hash would therefore do the same. It omits passwords.
 */
export function hashOptions(config: Config): string {
  const [sourceUser, destUser] = [config.sourceUser, config.destUser].map(
    login => login?.split(':')[0],
  );
  const values = { ...config, sourceUser, destUser };
  const hashed = [config.mode, resolve(config.dataDir.path), ...NAMES.map(name => values[name])];
  return createHash('sha256').update(JSON.stringify(hashed)).digest('hex');
}
