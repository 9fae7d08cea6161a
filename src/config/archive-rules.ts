import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { isFolder } from './option.ts';
import { type Config, OPTIONS } from './options.ts';

/* What any service with --archive requires of its other options. */

/** The default of --history-retention with --archive, which ships what the local history records. */
export const ARCHIVED_HISTORY_RETENTION = '24h';

export function findArchiveProblem(config: Config): string | undefined {
  const { archive, archiveRecipient, archiveUnencrypted, dataDir } = config;
  if (archive === undefined) return undefined;
  if (config.prefix.length + config.excludePrefix.length > 0)
    return '--archive cannot be used with --prefix or --exclude-prefix, because an archive holds the whole cluster: give it a service of its own';
  if (config.sourceEndpoints.length === 0)
    return '--archive needs --source-endpoints, for snapshots of the primary and for the proof';
  if (config.historyRetention === 0)
    return `--archive uploads the local history, so --history-retention cannot be 0: omit it to keep ${ARCHIVED_HISTORY_RETENTION}`;
  if (archiveUnencrypted && archiveRecipient.length > 0)
    return '--archive-recipient and --archive-unencrypted cannot be used together';
  if (isFolder(OPTIONS.archive, archive) && isWithin(archive, dataDir.root.path))
    return `--archive=${archive} is inside --data-dir, and would be lost with it: use a folder on other storage, or a bucket`;
  return undefined;
}

/** Separate from the other rules, because `init` can make the key itself. Throws CONFIG_INVALID. */
export function requireRecipient({ archive, archiveRecipient, archiveUnencrypted }: Config): void {
  if (archive === undefined || archiveUnencrypted || archiveRecipient.length > 0) return;
  const text =
    '--archive needs --archive-recipient, a public key that `age-keygen` prints. To let all readers of the store read every value instead, set --archive-unencrypted';
  throw new SyncerError('CONFIG_INVALID', text);
}

function isWithin(path: string, folder: string): boolean {
  return join(withoutLinks(resolve(path)), sep).startsWith(
    join(withoutLinks(resolve(folder)), sep),
  );
}

/** The path need not exist yet. */
function withoutLinks(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(withoutLinks(dirname(path)), basename(path));
}
