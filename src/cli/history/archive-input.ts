import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { type GivenFlags, loadSettings } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { TAMPERED } from '../../history/archive/catalog.ts';
import { readIdentities } from '../../history/archive/format/keys.ts';
import { identitiesFor } from '../../history/archive/format/slice.ts';
import { readArchive } from '../../history/archive/read/archived-timelines.ts';
import { openStore } from '../../history/archive/stores/open-store.ts';
import { confirmKeys } from '../../history/archive/upkeep/key-use.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import type { Workspace } from '../../history/replay/workspace.ts';
import { printNote } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';
import type { InputFlags } from './flags.ts';
import type { Origin } from './origin.ts';

/** Short, because it delays the exit of a restore that has already succeeded. */
const CONFIRM_MS = 3_000;

export interface OpenedArchive {
  readonly origin: Origin;
  readonly timelines: readonly Timeline[];
  /** Includes the timelines that cannot be restored. */
  readonly highestRevision: number;
  /** Tells the service that a key has decrypted this timeline, if the credentials may write. */
  confirmKey(timeline: Timeline): Promise<void>;
}

/** Only a flag or a variable selects the archive as input. A configuration file names it for the service to write. */
export function asksForArchive(flags: InputFlags): boolean {
  const [asked] = loadSettings(flags as GivenFlags, process.env).settings.filter(
    ({ name, origin }) =>
      ['archive', 'archiveIdentity'].includes(name) && ['flag', 'variable'].includes(origin),
  );
  const from = flags.archiveAsOf === undefined ? asked?.from : '--archive-as-of';
  if (from === undefined) return false;
  if ((flags.fromCluster ?? flags.fromWal ?? flags.snapshot) === undefined) return true;
  // The commands that `undo` suggests for later writes repeat its options.
  if (!flags.fromCluster) printNote(`ignoring ${from}, because another input is named`);
  return false;
}

/** @param resources takes the store */
export async function openArchive(
  { archive: url, archiveEndpoint: endpoint, archiveIdentity }: Config,
  { archiveAsOf: asOfMs }: InputFlags,
  workspace: Workspace,
  resources: DisposableStack,
): Promise<OpenedArchive> {
  if (url === undefined) throw new SyncerError('CONFIG_INVALID', 'name the archive with --archive');
  const identities = archiveIdentity === undefined ? [] : await readIdentities(archiveIdentity);
  const store = resources.use(await openStore({ url, endpoint, asOfMs }));
  const onDamage = (reason: string): void => print(process.stderr, `warning: ${reason}\n`);
  const { timelines, catalog } = await readArchive(store, { identities, workspace, onDamage });
  if (catalog.isTampered && asOfMs === undefined) onDamage(TAMPERED);
  return {
    origin: { kind: 'archive', path: url },
    timelines,
    highestRevision: Math.max(...catalog.ends.map(({ revision }) => revision)),
    confirmKey: async ({ id }) => {
      const end = required(
        catalog.ends.findLast(({ timeline }) => timeline === id),
        'a timeline',
      );
      const signal = withTimeout(workspace.signal, CONFIRM_MS);
      await confirmKeys(store, identitiesFor(end, identities), signal).catch((error: unknown) =>
        printNote(`could not record in the archive that this key works: ${errorText(error)}`),
      );
    },
  };
}

/** For a command that has read the service's local history, and found too little. */
export function adviseArchive({ archive, archiveUnencrypted }: Config): string | undefined {
  if (archive === undefined) return undefined;
  const flag = archiveUnencrypted ? `--archive=${shellQuote(archive)}` : '--archive-identity=FILE';
  return `The archive may reach further back than this host's history. To read it, add ${flag}.`;
}
