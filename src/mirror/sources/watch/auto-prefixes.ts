import { isSourceFailure } from '../../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { ROOT } from '../../../base/model/auth.ts';
import {
  type ByteString,
  fromByteString,
  prefixEnd,
  utf8ToByteString,
} from '../../../base/model/bytes.ts';
import type { Permission } from '../../../base/model/changes.ts';
import { requestRange } from '../../../base/model/ranges.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { toPermissions } from '../../../etcd/client/read-auth.ts';
import { readWatchState } from '../../../watch/state-file.ts';

/**
 * With --source=watch, this value of --prefix selects all prefixes that the source user may read.
 */
const AUTO = 'auto';
/** authpb.Permission.WRITE. */
const WRITE_ONLY = 1;

/**
 * Returns the configuration with --prefix=auto replaced by the prefixes that the source user may
 * read. If the source is unreachable or rejects the login, falls back to the prefixes that were
 * last watched. Throws CONFIG_INVALID if no prefix is readable.
 */
export async function resolveAutoPrefixes(context: Context): Promise<Config> {
  const { config, logger } = context;
  if (config.prefix.join() !== AUTO) return config;
  const clusterId = await config.dataDir.clusterId();
  using client = await sourceCluster(context).connect({ clusterId });
  try {
    const prefixes = await readablePrefixes(client, logger);
    return { ...config, prefix: prefixes.map(textOf).filter(prefix => prefix !== '') };
  } catch (error) {
    const record = await readWatchState(config.dataDir.watch);
    if (!isSourceFailure(toSyncerError(error).code) || record === undefined) throw error;
    const watched = record.ranges.map(({ start }) => textOf(start));
    logger.warn(
      { prefixes: watched, reason: errorText(error) },
      "could not read the source user's permissions, using the previously watched prefixes",
    );
    return { ...config, prefix: watched.filter(prefix => prefix !== '') };
  }
}

/**
 * Returns the prefixes that the source user may read; [''] = all keys. Throws CONFIG_INVALID if
 * there are none.
 */
async function readablePrefixes(
  client: EtcdClient,
  logger: Logger,
): Promise<readonly ByteString[]> {
  const { user } = client;
  if (user === undefined || !(await client.isAuthEnabled())) return ['' as ByteString];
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
      '--prefix=auto only uses whole prefixes, skipping permissions on single keys and other ranges',
    );
  }
  if (prefixes.length > 0) return prefixes;
  const text = `--prefix=auto: user ${user} has no read permission on any prefix of the source`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/**
 * Returns the readable prefixes, sorted and without nested ones, and the start keys of all other
 * readable ranges. Pure.
 */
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
