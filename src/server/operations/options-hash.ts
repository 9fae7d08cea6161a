import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Config } from '../../config/options.ts';
import { DESTINATION_OPTIONS } from '../../config/options/destination.ts';
import { REPLICATION_OPTIONS } from '../../config/options/replication.ts';
import { SOURCE_OPTIONS } from '../../config/options/source.ts';

const OPTIONS = { ...SOURCE_OPTIONS, ...DESTINATION_OPTIONS, ...REPLICATION_OPTIONS };
/** systemd gives the service its own copies of these files, so their paths differ from a command's. */
const FILES = /^(source|dest)(Cacert|Cert|Key|PasswordFile)$/;
const NAMES = Object.keys(OPTIONS).filter(name => !FILES.test(name)) as (keyof Config)[];

/**
 * An operation depends on the options that name the clusters, their keys and logins, and the folder
 * for its saves. Two processes with the same hash would therefore do the same. A login counts by its
 * user's name and its certificate, so no secret goes into the hash.
 */
export async function hashOptions(config: Config): Promise<string> {
  const [sourceUser, destUser] = [config.sourceUser, config.destUser].map(
    login => login?.split(':')[0],
  );
  const certificates = await Promise.all(
    [config.sourceCert, config.destCert].map(path => path && readFile(path, 'utf8')),
  );
  const values = { ...config, sourceUser, destUser };
  const options = NAMES.map(name => values[name]);
  const hashed = [config.mode, resolve(config.dataDir.path), certificates, options];
  return createHash('sha256').update(JSON.stringify(hashed)).digest('hex');
}
