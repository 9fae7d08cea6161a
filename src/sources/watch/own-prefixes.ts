import { isSourceFailure } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { ROOT } from '../../base/model/auth.ts';
import {
  type ByteString,
  fromByteString,
  prefixEnd,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import type { Permission } from '../../base/model/changes.ts';
import { requestRange } from '../../base/model/ranges.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toPermissions } from '../../etcd/client/read-auth.ts';
import { readStanding } from './state-file.ts';

/** The value of --prefix that stands for all readable prefixes, with --source=watch. */
const AUTO = 'auto';
const WRITE_ONLY = 1;

/**
 * Returns the configuration with the prefixes that --prefix=auto stands for: those that our user may read. While the
 * source does not answer or refuses our login, the prefixes that were watched last are taken. Errors: CONFIG_INVALID where there are none,
 * those of the client, DATA_DIR.
 */
export async function withOwnPrefixes(context: Context): Promise<Config> {
  const { config, logger } = context;
  if (config.prefix.join() !== AUTO) return config;
  const clusterId = await config.dataDir.clusterId();
  const client = await openSourceClient(context, { clusterId });
  try {
    const prefixes = await readablePrefixes(client, logger);
    return { ...config, prefix: prefixes.map(textOf).filter(prefix => prefix !== '') };
  } catch (error) {
    const standing = await readStanding(config.dataDir.watch);
    if (!isSourceFailure(toSyncerError(error).code) || standing === undefined) throw error;
    const watched = standing.ranges.map(({ start }) => textOf(start));
    logger.warn(
      { prefixes: watched, reason: errorText(error) },
      'the source does not say what our user may read: the prefixes are those of before',
    );
    return { ...config, prefix: watched.filter(prefix => prefix !== '') };
  } finally {
    client.close();
  }
}

/**
 * Returns the prefixes that our user may read; [''] = all keys. Errors: CONFIG_INVALID when there are none, those of
 * the client.
 */
async function readablePrefixes(
  client: EtcdClient,
  logger: Logger,
): Promise<readonly ByteString[]> {
  const { user } = client;
  if (user === undefined || !(await client.authIsOn())) return ['' as ByteString];
  const roles = (await client.userRoles(utf8ToByteString(user))) ?? [];
  if (roles.includes(ROOT)) return ['' as ByteString];
  const permissions: Permission[] = [];
  for (const role of roles) {
    permissions.push(...toPermissions((await client.rolePermissions(role)) ?? []));
  }
  const { prefixes, others } = prefixesIn(permissions);
  if (others.length > 0) {
    const keys = others.map(textOf);
    logger.warn(
      { keys },
      '--prefix=auto takes whole prefixes alone: rights on single keys and other ranges are left out',
    );
  }
  if (prefixes.length > 0) return prefixes;
  const text = `--prefix=auto: user ${user} may read no prefix of the source`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** Returns the readable prefixes, ascending, none within another, and the first keys of other readable ranges. Pure. */
export function prefixesIn(permissions: readonly Permission[]): {
  readonly prefixes: readonly ByteString[];
  readonly others: readonly ByteString[];
} {
  const prefixes = new Set<ByteString>();
  const others: ByteString[] = [];
  for (const { permType, key, rangeEnd } of permissions) {
    if (permType === WRITE_ONLY) continue;
    const range = requestRange(key, rangeEnd);
    if (key === '\0' && range?.end === undefined) prefixes.add('' as ByteString);
    else if (range !== undefined && range.end === prefixEnd(key)) {
      prefixes.add(key);
    } else others.push(key);
  }
  const all = [...prefixes].sort();
  return { prefixes: all.filter(b => !all.some(a => a !== b && b.startsWith(a))), others };
}

function textOf(key: ByteString): string {
  return Buffer.from(fromByteString(key)).toString('utf8');
}
