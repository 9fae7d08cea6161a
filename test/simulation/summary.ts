/* Reduces a failed run to what a reader needs first. */

const MAX_EVENTS = 40;
const MAX_LINE_LENGTH = 200;
const MAX_FRAMES = 8;

/** The time of an entry in a trace, and its first line. */
const ENTRY = /^(\d+) (.*)/;
/** Accidents and injected faults, commands and their outcomes, and a service that gives up. */
const NOTABLE = [
  /^operator: (?!\w has )/,
  /^[^:]+: \$ /,
  /^[^:]+: (?!status)[a-z-]+: (\d+|[A-Z_]+|killed) *$/,
  /^[^:]+: service exited with [A-Z]/,
];

/** Returns the accidents and commands in a trace. A line that repeats is listed once, with its count. */
export function eventsIn(trace: readonly string[]): string[] {
  const entries = trace
    .map(entry => ENTRY.exec(entry) ?? [])
    .map(([, time = '', text = '']) => ({ time, text: text.trim() }))
    .filter(({ text }) => NOTABLE.some(pattern => pattern.test(text)));
  const lines = inRounds(entries).flatMap(round =>
    [...Map.groupBy(round, ({ text }) => text)].map(([text, same]) => {
      const count = same.length > 1 ? ` (${same.length} times)` : '';
      return `${same[0]?.time.padStart(7)} ${text.slice(0, MAX_LINE_LENGTH)}${count}`;
    }),
  );
  const omitted = lines.length - MAX_EVENTS;
  if (omitted <= 1) return lines;
  return lines.toSpliced(1, omitted, `        (${omitted} earlier events are in the trace)`);
}

/** After an accident or a move of the clients, the same command means something else. */
function inRounds<T extends { readonly text: string }>(entries: readonly T[]): T[][] {
  const rounds: T[][] = [];
  for (const entry of entries) {
    if (rounds.length === 0 || entry.text.startsWith('operator: ')) rounds.push([]);
    rounds.at(-1)?.push(entry);
  }
  return rounds;
}

/** Returns the innermost frames of a stack that are in the program or the simulation. */
export function framesIn(stack: string): string[] {
  return stack
    .split('\n')
    .filter(line => /^\s+at .*\.ts:\d+/.test(line))
    .slice(0, MAX_FRAMES)
    .map(line => line.trim().replace(/ \{$/, ''));
}

/** Returns a failure without the keys, values and names that differ from seed to seed. */
export function kindOf(failure: string): string {
  const [first = '', ...details] = failure.split('\n');
  const codes = new Set(details.join(' ').match(/\b[A-Z]+(_[A-Z]+)+\b/g));
  const text = first.replaceAll(/\S*[\d/]\S*|\bg[ab]\b/g, '*').trim();
  return [text, ...[...codes].sort()].join(' ');
}
