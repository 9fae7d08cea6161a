import type { DestinationStream } from 'pino';
import { printable } from '../../base/util/printable.ts';
import { printGeneral } from './print.ts';
import { drawLine, type Screen } from './screen.ts';

/** The fields that name what an entry is about. The others are figures for diagnosis. */
const SUBJECTS = ['url', 'endpoints', 'program', 'file', 'folder', 'keys'] as const;

interface Entry extends Partial<Record<(typeof SUBJECTS)[number], unknown>> {
  readonly level: string;
  readonly msg: string;
  readonly code?: string;
  readonly reason?: string;
  readonly error?: { readonly message?: string };
  readonly step?: string;
}

/**
 * Prints a JSON log as sentences, without times or fields. A problem keeps its code, which `explain`
 * takes. The repetitions of a retry are left out, and so are the entries with a `step`, because a
 * command prints its steps itself.
 */
export function plainLog(screen: Screen): DestinationStream {
  let previous: string | undefined;
  return {
    write(line: string): void {
      const entry = JSON.parse(line) as Entry;
      const text = describeEntry(entry);
      if (entry.step !== undefined || text === previous) return;
      previous = text;
      if (screen.isTTY === true) drawLine(screen, '');
      printGeneral(screen, [printable(text)]);
    },
  };
}

function describeEntry(entry: Entry): string {
  const { level, msg, code, error, reason = error?.message } = entry;
  const subjects = SUBJECTS.flatMap(name => entry[name] ?? []).filter(
    subject => typeof subject === 'string',
  );
  const label = level === 'info' ? '' : level === 'warn' ? 'warning: ' : 'error: ';
  const name = level === 'info' || code === undefined ? '' : `${code}: `;
  const about = subjects.length > 0 ? ` (${subjects.join(', ')})` : '';
  return `${label}${name}${msg}${about}${reason === undefined ? '' : `: ${reason}`}`;
}
