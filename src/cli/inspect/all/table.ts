import { formatSeconds } from '../../../base/util/units.ts';
import { SYMBOLS } from '../../../server/status/text/overview-text.ts';
import { hang, paint, type Terminal, wrap } from '../../../server/status/text/text-layout.ts';
import type { Report, Row } from './report.ts';

/* The text of `status --all`. Pure. */

const COLUMNS = 80;
const GAP = '  ';
const HEADINGS = ['NAME', 'STATE', 'PRIMARY', 'STANDBY', 'FAILOVER', 'ARCHIVE', 'RESTORE'];
const [NAME, STATE, PRIMARY] = [0, 1, 2];
const MIN_PRIMARY_WIDTH = 10;
const UNKNOWN = 'unknown';
const NOT_APPLICABLE = '-';
const UNNAMED = '(unnamed)';
const LEGEND = 'STANDBY and ARCHIVE show the age of their data. A dash means: not configured.';
const SILENT_STATES = { 'not-running': 'down', 'not-responding': 'hung', unknown: UNKNOWN };

export function formatTable(report: Report, terminal: Terminal): string {
  const { configurations: rows, unchecked } = report;
  const cells = rows.map(row => cellsOf(row, rows));
  const widths = widthsOf([HEADINGS, ...cells], (terminal.columns ?? COLUMNS) - 1);
  const format = (line: readonly string[], row?: Row): string[] => {
    const [name = ''] = line;
    // A name is never shortened, because commands need it.
    if (name.length > (widths[NAME] ?? 0)) return [name, ...format(line.with(NAME, ''), row)];
    const fitted = widths.map((width, at) => {
      const cell = line[at] ?? '';
      const text = cell.length > width ? `${cell.slice(0, width - 1)}…` : cell.padEnd(width);
      return at === STATE && row ? paint(text, row.verdict.state, terminal) : text;
    });
    return [fitted.join(GAP).trimEnd()];
  };
  const advice = [
    ...rows.flatMap(row => adviceOf(row, rows, terminal)),
    ...unchecked.flatMap(text => ['', ...hang(`${SYMBOLS.unknown} `, 2, wrap(text, 2, terminal))]),
  ];
  return [
    ...format(HEADINGS),
    ...cells.flatMap((line, at) => format(line, rows[at])),
    '',
    ...wrap(LEGEND, 0, terminal),
    ...(advice.length > 0 ? advice : ['What to do: Nothing.']),
  ].join('\n');
}

/** For `status --all --watch` without a terminal. */
export function formatTableLine({ configurations: rows }: Report): string {
  return rows.map(row => `${labelOf(row, rows)}: ${stateOf(row)}`).join(GAP);
}

function cellsOf(row: Row, rows: readonly Row[]): string[] {
  const { primary = UNKNOWN, standby, archive } = row;
  const ageOf = (seconds?: number): string =>
    seconds === undefined ? UNKNOWN : formatSeconds(seconds);
  const role = standby?.promoted ? 'promoted' : standby?.passive && 'passive';
  return [
    labelOf(row, rows),
    stateOf(row),
    primary,
    standby ? (role ?? ageOf(standby.age_seconds)) : NOT_APPLICABLE,
    standby?.can_fail_over ?? NOT_APPLICABLE,
    archive ? ageOf(archive.age_seconds) : NOT_APPLICABLE,
    archive?.can_restore ?? NOT_APPLICABLE,
  ];
}

function stateOf({ service, verdict }: Row): string {
  return service === 'running' ? verdict.state : SILENT_STATES[service];
}

/** The flag tells rows apart that have the same name, or none. */
function labelOf(row: Row, rows: readonly Row[]): string {
  const { name = UNNAMED, selector } = row;
  const isUnique = rows.every(each => each === row || each.name !== row.name);
  return isUnique ? name : `${name} ${selector}`;
}

/** The names and the primaries share the room that the other columns leave. */
function widthsOf(lines: readonly (readonly string[])[], total: number): number[] {
  const lengthsAt = (at: number): number[] => lines.map(line => line[at]?.length ?? 0);
  const widths = HEADINGS.map((_, at) => Math.max(...lengthsAt(at)));
  const others = widths.filter((_, at) => at !== NAME && at !== PRIMARY);
  const room = others.reduce((left, width) => left - width - GAP.length, total - GAP.length);
  const fitting = lengthsAt(NAME).filter(
    (each, at) => at === 0 || each <= room - MIN_PRIMARY_WIDTH,
  );
  const name = Math.max(...fitting);
  const primary = Math.min(widths[PRIMARY] ?? 0, Math.max(MIN_PRIMARY_WIDTH, room - name));
  return widths.with(NAME, name).with(PRIMARY, primary);
}

function adviceOf(row: Row, rows: readonly Row[], terminal: Terminal): string[] {
  const { state, text, detail, action } = row.verdict;
  if (state === 'good') return [];
  const headline = wrap(`${labelOf(row, rows)}: ${text}`, 2, terminal);
  return [
    '',
    ...hang(`${SYMBOLS[state]} `, 2, headline).map(line => paint(line, state, terminal)),
    ...[detail, action ? `What to do: ${action}` : ''].flatMap(prose =>
      hang(GAP, 2, wrap(prose, 2, terminal)),
    ),
  ];
}
