import { SyncerError } from '../base/errors/errors.ts';
import type { SliceHeader } from '../history/archive/format/header.ts';
import type { Choice, SourceFacts } from './facts.ts';
import { MissingInput } from './request.ts';

/* Decides an archive's settings, with or without a standby. Pure. */

const DEFAULT_RETENTION = '30d';

/** Throws unless this service can continue the archive that ends with `newest`. */
export function refuseForeignArchive(
  { config, source, dest }: SourceFacts,
  newest: Pick<SliceHeader, 'cluster' | 'keys'>,
): void {
  if (newest.cluster !== source.clusterId && newest.cluster !== dest?.clusterId) {
    const text = `${config.archive} is the archive of cluster ${newest.cluster.toString(16)}, but the primary is ${source.clusterId.toString(16)}: name another prefix or folder in --archive, also if the primary was restored from that archive`;
    throw new SyncerError('ARCHIVE_REFUSED', text);
  }
  // A new key would silently make the one in the operator's safe useless for all later writes.
  if (newest.keys.length > 0 && config.archiveRecipient.length === 0 && !config.archiveUnencrypted)
    throw new MissingInput(
      `${config.archive} already has a key`,
      'set --archive-recipient to its public key, which `age-keygen -y KEY_FILE` prints',
      { answers: 'archiveRecipient', text: 'Its public key (age1...):', kind: 'text' },
    );
}

export function chooseArchive({ given, config, source, archive }: SourceFacts): Choice[] {
  const { archive: url, archiveEndpoint } = given;
  if (archive === undefined || url === undefined) return [];
  if (source.contents === undefined) {
    const text = `${config.sourceUser} lacks the root role, which an archive needs for its snapshots: grant it with \`etcdctl user grant-role\`, or choose another --source-user`;
    throw new SyncerError('SOURCE_PERMISSION', text);
  }
  const { isContinued, allowsDeletes, newKey } = archive;
  const state = isContinued ? 'This service continues it.' : 'Its store has passed a test.';
  return [
    {
      reason: `The archive is in ${url}. ${state}`,
      settings: { archive: url, ...(archiveEndpoint && { archiveEndpoint }) },
    },
    config.archiveUnencrypted
      ? {
          reason: 'The archive is not encrypted, so all readers of the store can read every value.',
          settings: { archiveUnencrypted: true },
        }
      : {
          reason: "The archive's public key. Only a restore needs the private one.",
          isRoutine: true,
          settings: { archiveRecipient: newKey ? [newKey.recipient] : config.archiveRecipient },
        },
    {
      reason: allowsDeletes
        ? 'How far back the archive reaches.'
        : 'The store refuses deletes, so the archive grows until a rule of the store expires its objects.',
      isRoutine: allowsDeletes,
      settings: { archiveRetention: given.archiveRetention ?? DEFAULT_RETENTION },
    },
  ];
}
