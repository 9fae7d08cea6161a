// Fault injection under load, on real clusters. See `npm run test:faults -- --help`.
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { binariesFor } from '../kit/binaries.ts';
import { seededRandom } from '../kit/load.ts';
import { FAULTS, type Fault, SNAPSHOT_FAULTS } from './faults.ts';
import { faultsFound, faultTable, mergedTable } from './report.ts';
import { FaultRig } from './rig.ts';
import { type RoundResult, roundPassed, runRound } from './round.ts';
import { SourceHistory } from './source-history.ts';

const OPTIONS = {
  only: { type: 'string', default: '' },
  part: { type: 'string', default: '1/1' },
  source: { type: 'string', default: '3.5.30' },
  destination: { type: 'string', default: '3.5.30' },
  size: { type: 'string', default: '3' },
  replicas: { type: 'string', default: '1' },
  rounds: { type: 'string', default: '1' },
  hold: { type: 'string', default: '5' },
  seed: { type: 'string', default: '1' },
  'in-snapshot': { type: 'boolean', default: false },
  report: { type: 'string', default: '' },
  help: { type: 'boolean', default: false },
} as const;

const HELP = `npm run test:faults -- [options]

${FAULTS.map(({ name }) => `  ${name}`).join('\n')}

  --only <text>          run the faults whose name contains this (default: all)
  --part <i/n>           run the i-th of n parts; a report keeps its rows for the other parts
  --source <version>     etcd version of the source (3.5.30)
  --destination <version>
  --size <n>             members of each cluster (3)
  --replicas <n>         etcd-syncer instances, of which one is active (1)
  --in-snapshot          inject each fault while a snapshot is received or loaded
  --rounds <n>           rounds of each fault (1)
  --hold <seconds>       how long a fault lasts (5)
  --seed <n>
  --report <file>        write the table into this page, between its markers

Exits with 0 if every round passes, and 1 otherwise.`;

const CALM_MS = 1_500;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const all = values['in-snapshot'] ? SNAPSHOT_FAULTS : FAULTS;
  const isAlone = values.replicas === '1';
  const possible = all.filter(({ needsPassive }) => !(isAlone && needsPassive === true));
  const faults = partOf(
    possible.filter(({ name }) => name.includes(values.only)),
    values.part,
  );
  if (faults.length === 0) throw new Error(`no fault matches ${values.only}: see --help`);
  const results = await runAll(faults, values);
  console.log(`\n${faultTable(results)}`);
  for (const fault of faultsFound(results)) console.log(`\nFAILED: ${fault}`);
  if (values.report !== '') {
    const names = possible.map(({ name }) => name);
    writeReport(
      values,
      previous => `${headline(values)}\n\n${mergedTable(previous, results, names)}`,
    );
  }
  return results.every(roundPassed) ? 0 : 1;
}

type Values = Record<
  'source' | 'destination' | 'size' | 'replicas' | 'rounds' | 'hold' | 'seed' | 'report',
  string
> & { readonly 'in-snapshot': boolean };

function partOf(faults: readonly Fault[], part: string): readonly Fault[] {
  const [, index = '', parts = ''] = /^(\d+)\/(\d+)$/.exec(part) ?? [];
  const [i, n] = [count(index, 'part'), count(parts, 'part')];
  if (i > n) throw new Error(`--part ${part}: there are only ${n} parts`);
  const edge = (number: number): number => Math.round((number * faults.length) / n);
  return faults.slice(edge(i - 1), edge(i));
}

async function runAll(faults: readonly Fault[], values: Values): Promise<RoundResult[]> {
  const random = seededRandom(count(values.seed, 'seed'));
  await using rig = await FaultRig.start({
    source: await binariesFor(values.source),
    destination: await binariesFor(values.destination),
    size: count(values.size, 'size'),
    replicas: count(values.replicas, 'replicas'),
    random,
  });
  const history = new SourceHistory();
  const results: RoundResult[] = [];
  const holdMs = count(values.hold, 'hold') * 1_000;
  for (let round = 0; round < count(values.rounds, 'rounds'); round += 1) {
    for (const fault of faults) {
      const seed = count(values.seed, 'seed') + results.length;
      const result = await runRound(rig, history, fault, { holdMs, calmMs: CALM_MS, seed });
      results.push(result);
      console.error(lineOf(result));
      if (result.failure !== undefined || result.differences.length > 0) {
        console.error(faultsFound([result]).join('\n'), ...outputs(rig));
        // Stop, because the next round would inherit this one's broken state.
        return results;
      }
    }
  }
  return results;
}

function outputs({ replicas }: FaultRig): string[] {
  return replicas.map(({ syncer }) => syncer.output.slice(-3_000));
}

function lineOf(result: RoundResult): string {
  if (result.missing !== undefined) return `not run: ${result.fault}: ${result.missing}`;
  const { answered, failed, reader, seconds, loadSeconds, takeoverSeconds } = result;
  const taken =
    takeoverSeconds === undefined ? '' : `, takeover after ${takeoverSeconds.toFixed(2)} s`;
  const verdict = roundPassed(result) ? 'holds' : 'FAILS';
  return `${verdict}  ${result.fault}: ${answered} succeeded, ${failed} failed, ${reader?.states} states in ${reader?.reads} reads (${reader?.seeding} while seeding), equal after ${seconds.toFixed(1)} s (plus ${loadSeconds.toFixed(1)} s to stop the load)${taken}`;
}

function headline({ source, destination, size, ...values }: Values): string {
  const { replicas, rounds, hold, seed } = values;
  const flag = values['in-snapshot'] ? ' --in-snapshot' : '';
  const command = `npm run test:faults --${flag} --replicas ${replicas} --rounds ${rounds} --hold ${hold} --seed ${seed}`;
  return `\`${command}\`: etcd ${source} to etcd ${destination}, ${size} members each, ${process.version}.`;
}

/**
 * Replaces the text between the markers for this kind of run, and leaves the rest of the page
 * alone.
 * @param textOf builds the new text from the current one
 */
function writeReport(
  { report, replicas, ...values }: Values,
  textOf: (previous: string) => string,
): void {
  const marked = values['in-snapshot'] ? 'faults in a snapshot' : 'faults';
  const mark = replicas === '1' ? marked : `${marked} with a standby`;
  const [first, last] = [`<!-- ${mark}: begin -->`, `<!-- ${mark}: end -->`];
  const page = readFileSync(report, 'utf8');
  const [begin, end] = [page.indexOf(first), page.indexOf(last)];
  if (begin < 0 || end < begin) throw new Error(`${report} lacks the markers ${first} and ${last}`);
  const start = begin + first.length;
  const text = textOf(page.slice(start, end));
  writeFileSync(report, `${page.slice(0, start)}\n${text}\n${page.slice(end)}`);
}

function count(text: string, name: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1)
    throw new Error(`--${name} must be a positive integer, not ${text}`);
  return value;
}

process.exitCode = await main();
