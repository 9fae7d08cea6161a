import { SyncerError } from '../../../base/errors/errors.ts';
import type { Timeline } from '../../replay/timeline.ts';
import type { Workspace } from '../../replay/workspace.ts';
import type { StoredCatalog } from '../catalog.ts';
import type { SliceHeader } from '../format/header.ts';
import type { Identity } from '../format/keys.ts';
import { identitiesFor, openSlice, type SealedSlice } from '../format/slice.ts';
import type { Store } from '../stores/store.ts';
import { archivedTimeline } from './archived-timeline.ts';
import { readContents } from './contents.ts';
import { Downloads } from './downloads.ts';

export interface ReadOptions {
  readonly identities: readonly Identity[];
  readonly workspace: Workspace;
  /** Is told once of each fault that does not end the command. */
  readonly onDamage?: (reason: string) => void;
}

export interface Archive {
  /** Those with a base, oldest first. Never empty. */
  readonly timelines: readonly Timeline[];
  readonly catalog: StoredCatalog;
}

/** Downloads no base yet. Throws HISTORY_NO_BASE or ARCHIVE_DAMAGED if nothing can be restored. */
export async function readArchive(store: Store, options: ReadOptions): Promise<Archive> {
  const { identities, workspace } = options;
  const told = new Set<string>();
  const onDamage = (reason: string): void => {
    if (!told.has(reason)) options.onDamage?.(reason);
    told.add(reason);
  };
  const downloads = await Downloads.create(store, workspace);
  const { catalog, outlines, faults } = await readContents(store, workspace.signal, async number =>
    authenticate(await downloads.slice(number), identities),
  );
  downloads.oldest = catalog.ends.at(-1)?.oldest ?? 1;
  for (const fault of faults) onDamage(fault);
  const reading = {
    downloads,
    workspace,
    faults: catalog.ends.at(-1)?.damaged ?? [],
    admit: (end: SliceHeader) => requireKey(catalog, end, identities),
    identities,
    onDamage,
  };
  return { timelines: outlines.map(each => archivedTimeline(each, reading)), catalog };
}

/** A timeline's last header describes all of it, and only its contents show that it is unaltered. */
async function authenticate(
  slice: SealedSlice,
  identities: readonly Identity[],
): Promise<SliceHeader> {
  if (canOpen(slice.header, identities)) await openSlice(slice, identities);
  return slice.header;
}

/**
 * Anyone who can write to the store can add a timeline that is not encrypted, and can declare the
 * others expired. So a reader with a key accepts one only from before the encryption began.
 */
function requireKey(
  { ends }: StoredCatalog,
  end: SliceHeader,
  identities: readonly Identity[],
): void {
  if (identitiesFor(end, identities).length > 0 || identities.length === 0) return;
  const encrypted = ends.filter(({ keys }) => keys.length > 0);
  const isLater = ({ number }: SliceHeader): boolean => number > end.number;
  if (encrypted.every(isLater) && encrypted.some(each => canOpen(each, identities))) return;
  const text = `timeline ${end.timeline} is not encrypted, so it may be forged. If the service has had --archive-unencrypted, leave out --archive-identity. Otherwise read the archive as it was earlier, with --archive-as-of`;
  throw new SyncerError('ARCHIVE_KEY', text);
}

function canOpen({ keys }: SliceHeader, identities: readonly Identity[]): boolean {
  return keys.length === 0 || identities.some(({ fingerprint }) => keys.includes(fingerprint));
}
