import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { required } from '../../base/util/required.ts';
import { formatSeconds } from '../../base/util/units.ts';
import { periodsOf, TAMPERED } from '../../history/archive/catalog.ts';
import { findHole, readSlice } from '../../history/archive/objects.ts';
import { readContents } from '../../history/archive/read/contents.ts';
import type { Period } from '../../history/archive/status.ts';
import { openStore, type StoreOptions } from '../../history/archive/stores/open-store.ts';
import type { Flags } from '../options/command-options.ts';
import { interruptSignal, printResult } from '../terminal/command-io.ts';

/** What `status --archive --json` prints. Its fields mean the same as in /status. */
interface StoredArchive {
  readonly url: string;
  readonly periods: readonly Period[];
  readonly proven_at: string | undefined;
  /** The damage that shows in object names and headers. Only `check` reads the contents. */
  readonly problems: readonly string[];
}

/** Lists what an archive can restore. It needs neither a service nor the key. */
export async function showArchive(location: StoreOptions, flags: Flags): Promise<void> {
  if (flags.watch || flags.gateway || flags.exitCode) {
    const text = '--watch, --gateway and --exit-code need a running process: leave out --archive';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  using store = await openStore(location);
  const signal = interruptSignal('the command was interrupted');
  const readEnd = async (number: number) => (await readSlice(store, number, signal)).header;
  const { catalog, outlines, faults } = await readContents(store, signal, readEnd);
  const provenMs = catalog.ends.at(-1)?.proven_ms;
  // A listing of all slices would take minutes.
  const { bases, end } = required(outlines.at(-1), 'a timeline');
  const hole = await findHole(store, bases.at(-1)?.firstSlice ?? end.began, end.number, signal);
  const gaps = [...outlines.map(each => each.gapError), hole];
  const tampering = catalog.isTampered && location.asOfMs === undefined ? [TAMPERED] : [];
  const archive: StoredArchive = {
    url: store.url,
    periods: periodsOf(catalog),
    proven_at: provenMs === undefined ? undefined : new Date(provenMs).toISOString(),
    problems: [...new Set([...tampering, ...faults, ...gaps.flatMap(each => each?.message ?? [])])],
  };
  printResult(flags, { archive }, () => describe(archive).map(printable));
}

/** Times keep their milliseconds, so that each works as a target. */
function describe({ url, periods, proven_at, problems }: StoredArchive): string[] {
  const rows = periods.flatMap(
    ({ timeline, cluster_id, from_revision, from, to, continues }, i) => [
      ...(i > 0 && !continues ? ['  (gap)'] : []),
      `  ${from} to ${to}  timeline ${timeline}, cluster ${cluster_id}, from revision ${from_revision}`,
    ],
  );
  const proof = proven_at ? `It was last proven ${ago(proven_at)}` : 'It has not been proven yet';
  return [
    `${url} can restore these periods:`,
    ...rows,
    '',
    `Its newest moment was ${ago(periods.at(-1)?.to ?? '')}. ${proof}.`,
    'This list is based on object names and headers. The `check` command verifies the contents.',
    ...problems.map(problem => `Warning: ${problem}.`),
  ];
}

function ago(time: string): string {
  return `${formatSeconds(Math.max(0, Math.round((Date.now() - Date.parse(time)) / 1_000)))} ago`;
}
