// Runs the suites that have no time budget, one after the other, and sums them up. Usage:
// `npm run test:nightly [-- SUITE...]`. Each day has new seeds; a failed suite's command repeats them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { MINOR_VERSIONS } from '../src/base/model/versions.ts';

const DAY_MS = 24 * 3_600_000;
const SEEDS_PER_DAY = 10_000;
const seed = Math.floor(Date.now() / DAY_MS) * SEEDS_PER_DAY;
const REPLICA_VERSIONS = MINOR_VERSIONS.filter(version => version !== '3.4').join(',');

const SUITES: Readonly<Record<string, string>> = {
  tests: 'TEST_TIER=nightly npx vitest run',
  mutations: 'npm run mutate',
  oracle: `npm run test:oracle -- --seed ${seed}`,
  'newest-etcd': `npm run test:oracle -- --newest --disturbed --seed ${seed}`,
  faults: `npm run test:faults -- --seed ${seed}`,
  drills: 'npm run drills',
  applications: 'npm run drills -- --only applications --source 3.6 --destination 3.6',
  migration: 'npm run drills -- --only migration --source 3.6',
  gateway: 'npm run drills -- --only gateway --source 3.6',
  simulation: `npx tsx test/simulation/main.ts --operation any --seed ${seed} --runs ${SEEDS_PER_DAY}`,
  'simulation-mirror': `npx tsx test/simulation/main.ts --mode mirror --seed ${seed} --runs 1500`,
  'simulation-replica': `npx tsx test/simulation/main.ts --mode replica --seed ${seed} --runs 1500`,
  'simulation-archive': `npx tsx test/simulation/main.ts --archive --seed ${seed} --runs 500`,
  sweep: 'npx tsx test/simulation/main.ts --sweep',
  lifecycle: `npm run drills -- --only lifecycle --releases ${REPLICA_VERSIONS} --seed ${seed} --minutes 60 --timeout 300`,
  recovery: `npm run drills -- --only lifecycle --life mix=recovery --releases ${REPLICA_VERSIONS} --seed ${seed} --minutes 40`,
  'lifecycle-sites': `npm run drills -- --only lifecycle --life network=sites --releases ${REPLICA_VERSIONS} --seed ${seed} --minutes 60 --timeout 300`,
  'power-loss': `npm run drills -- --only power-loss --releases ${REPLICA_VERSIONS} --seed ${seed} --timeout 300`,
  soak: 'npm run drills -- --only soak --source 3.6 --destination 3.6',
};

/** The exit code of the drills and the oracle if nothing has failed, but a tool or release is missing. */
const INCOMPLETE = 2;
/** These suites exist to try certain etcd releases, so the run cannot succeed without them. */
const MUST_BE_COMPLETE: readonly string[] = ['oracle', 'newest-etcd'];

interface Outcome {
  readonly result: 'passed' | 'incomplete' | 'FAILED';
  readonly notRun: readonly string[];
}

async function run(command: string): Promise<Outcome> {
  const child = spawn(command, { shell: true, stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const notRun: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    console.log(line);
    if (line.startsWith('not run: ')) notRun.push(line);
  }
  const [code] = await closed;
  if (code === 0) return { result: 'passed', notRun };
  return { result: code === INCOMPLETE && notRun.length > 0 ? 'incomplete' : 'FAILED', notRun };
}

const named = process.argv.slice(2);
const unknown = named.find(name => !Object.hasOwn(SUITES, name));
if (unknown !== undefined) {
  console.error(`unknown suite ${unknown}; the suites are ${Object.keys(SUITES).join(', ')}`);
  process.exit(1);
}

const results: string[] = [];
const notRun = new Set<string>();
for (const [name, command] of Object.entries(SUITES)) {
  if (named.length > 0 && !named.includes(name)) {
    notRun.add(`not run: ${name}: npm run test:nightly -- ${name}`);
    continue;
  }
  console.log(`\n$ ${command}`);
  const startedMs = performance.now();
  const outcome = await run(command);
  const minutes = Math.round((performance.now() - startedMs) / 60_000);
  results.push(`${outcome.result} in ${minutes} min: ${command}`);
  for (const line of outcome.notRun) notRun.add(line);
  if (outcome.result === 'FAILED') process.exitCode = 1;
  if (outcome.result === 'incomplete' && MUST_BE_COMPLETE.includes(name))
    process.exitCode ??= INCOMPLETE;
}
console.log(['', ...results, ...notRun].join('\n'));
