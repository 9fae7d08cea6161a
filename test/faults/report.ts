import { type RoundResult, roundPassed } from './round.ts';

const HEAD = [
  'Fault',
  'Rounds',
  'Requests answered',
  'failed',
  'Reads there',
  'States seen',
  'Never were',
  'Went back',
  'Two writers',
  'Differences at the end',
  'Seconds until taken over',
  'Seconds until equal',
];

/**
 * Formats the results as a Markdown table with one row per fault. Faults that were not run are
 * listed below it.
 */
export function faultTable(results: readonly RoundResult[]): string {
  return tableOf(linesOf(results));
}

/**
 * Like `faultTable`, but keeps the rows that `older` has for other faults. Rows follow the order of
 * `names`, and those of unknown faults are dropped.
 */
export function mergedTable(
  older: string,
  results: readonly RoundResult[],
  names: readonly string[],
): string {
  const lines = new Map([...olderLines(older), ...linesOf(results)]);
  return tableOf(
    names.flatMap(name => {
      const line = lines.get(name);
      return line === undefined ? [] : [[name, line] as const];
    }),
  );
}

const NOT_RUN = 'Not run: ';

/** Each fault's row, or the reason that it was not run. */
function linesOf(results: readonly RoundResult[]): (readonly [string, string])[] {
  const names = [...new Set(results.map(({ fault }) => fault))];
  return names.map(name => {
    const rounds = results.filter(({ fault }) => fault === name);
    const [missing] = rounds.flatMap(round => round.missing ?? []);
    if (missing !== undefined) return [name, `${NOT_RUN}${name}. ${missing}.`];
    return [name, `| ${rowOf(name, rounds).join(' | ')} |`];
  });
}

function olderLines(text: string): (readonly [string, string])[] {
  return text.split('\n').flatMap(line => {
    const name = /^\| (.+?) \|/.exec(line)?.[1] ?? /^Not run: (.+?)\. /.exec(line)?.[1];
    return name === undefined ? [] : [[name, line] as const];
  });
}

function tableOf(lines: readonly (readonly [string, string])[]): string {
  const head = [HEAD, HEAD.map(() => '---')].map(cells => `| ${cells.join(' | ')} |`);
  const isRow = ([, line]: readonly [string, string]): boolean => !line.startsWith(NOT_RUN);
  const rows = lines.filter(isRow).map(([, line]) => line);
  const missing = lines.filter(line => !isRow(line)).flatMap(([, line]) => ['', line]);
  return [...head, ...rows, ...missing].join('\n');
}

function rowOf(name: string, rounds: readonly RoundResult[]): string[] {
  const sum = (of: (round: RoundResult) => number): string =>
    String(rounds.reduce((total, round) => total + of(round), 0));
  const longest = Math.max(...rounds.map(({ seconds }) => seconds));
  const taken = rounds.flatMap(({ takeoverSeconds: s }) => (s === undefined ? [] : [s]));
  return [
    name,
    rounds.every(roundPassed) ? String(rounds.length) : `${rounds.length}, some FAILED`,
    sum(({ answered }) => answered),
    sum(({ failed }) => failed),
    sum(({ reader }) => reader?.reads ?? 0),
    sum(({ reader }) => reader?.states ?? 0),
    sum(({ reader }) => reader?.impossibleStates.length ?? 0),
    sum(({ reader }) => reader?.staleStates.length ?? 0),
    sum(({ writerFaults }) => writerFaults.length),
    sum(({ differences }) => differences.length),
    taken.length === 0 ? '-' : Math.max(...taken).toFixed(2),
    longest.toFixed(1),
  ];
}

/** Describes each failed round in detail. */
export function faultsFound(results: readonly RoundResult[]): string[] {
  return results
    .filter(result => result.missing === undefined && !roundPassed(result))
    .map(({ fault, failure, reader, differences, writerFaults }) => {
      const first = (what: string, list: readonly string[] = []): string =>
        list.length === 0 ? '' : `\n  ${what}: ${list.slice(0, 5).join('; ')}`;
      return [
        fault,
        failure === undefined ? '' : `\n  aborted: ${failure}`,
        first('states that the source never had', reader?.impossibleStates),
        first('states that went back in time', reader?.staleStates),
        first('differences', differences),
        first('checkpoint', writerFaults),
      ].join('');
    });
}
