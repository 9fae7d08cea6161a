import type { RunOptions, RunResult } from './run.ts';

const OUTCOMES = ['applied', 'refused', 'none'];

/** Prints a run's results: one line for each kind of request, then the number of differences. */
export function printResult(options: RunOptions, result: RunResult, seconds: number): void {
  const { programs, members, seed } = options;
  const { load, models, entries, comparisons, rows, restarts, moves, failures } = result;
  const { walEntries } = result;
  const print = (text: string): void => void process.stdout.write(`${text}\n`);
  print(
    `\netcd ${programs.version}, ${members} member(s), seed ${seed}: ${load.answers.total()} requests, ` +
      `${entries.length} entries, ${comparisons} comparisons, ${rows} rows, ${walEntries} WAL entries, ${restarts} restarts, ${moves} leader transfers, ${seconds.toFixed(0)} s`,
  );
  print(
    `${'kind'.padEnd(28)}${['sent', 'ok', 'failed', ...OUTCOMES].map(name => name.padStart(9)).join('')}`,
  );
  const outcomes = models[0]?.outcomes;
  const kinds = new Set([...load.answers.kinds, ...(outcomes?.kinds ?? [])]);
  for (const kind of [...kinds].sort().filter(name => !name.endsWith(': refused'))) {
    const [sent, ok] = [load.answers.total(kind), load.answers.count(kind, 'ok')];
    const predicted = OUTCOMES.map(what => outcomes?.count(kind, what) ?? 0);
    const numbers = [sent, ok, sent - ok, ...predicted];
    print(`${kind.padEnd(28)}${numbers.map(count => String(count).padStart(9)).join('')}`);
  }
  print('refused when applied:');
  for (const kind of outcomes?.kinds.filter(name => name.endsWith(': refused')) ?? []) {
    const reasons = [...(outcomes?.of(kind) ?? [])].map(([reason, count]) => `${count} ${reason}`);
    print(`  ${kind.replace(': refused', '')}: ${reasons.join(', ')}`);
  }
  for (const { id, ambiguous, diverged } of models) {
    print(
      `member ${id.toString(16)}: ${ambiguous} entries are ambiguous from the log alone; ` +
        `the member applied ${diverged.length} of them differently than assumed`,
    );
  }
  if (load.unanswered > 0) print(`${load.unanswered} requests had an unknown outcome`);
  print(failures.length === 0 ? 'no difference' : `${failures.length} differences`);
}

/** The requests since the last clean comparison, and the predicted effects of their entries. */
export function recentLines({ load, models }: RunResult): string[] {
  return [
    ...load.recent.map(line => `SENT ${line()}`),
    ...models.flatMap(({ id, recent }) =>
      recent.map(line => `ENTRY of ${id.toString(16)} ${line()}`),
    ),
  ];
}
