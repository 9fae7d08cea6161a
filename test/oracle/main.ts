import { parseArgs } from 'node:util';
import { binariesFor } from '../kit/binaries.ts';
import { type EtcdBinaries, isRelease } from '../kit/binaries-types.ts';
import { runCampaign } from './campaign.ts';
import { runEndToEnd } from './end-to-end.ts';
import { type FailureTools, reportFailure } from './failure.ts';
import { storeRegression } from './regression.ts';
import { selectNewestReleases, selectReleases } from './releases.ts';
import { replayMember } from './replay.ts';
import { printResult } from './report.ts';
import { runOracle } from './run.ts';

const HELP = `npm run test:oracle -- [options]

Sends random edge-case requests to real etcd members, applies their log with etcd-syncer's code, and compares the
result with the members' own databases.
Exits with 1 if anything differs, with 2 if nothing does but a release could not be found or fetched, and with 0
otherwise. A difference is printed, shrunk, and stored under testdata/oracle.

  --ops <n>              number of requests (20000)
  --line <line>          a minor version such as 3.5, or any one release (default: the releases of the other tests,
                         and the newest ones in the table of behaviors)
  --newest               instead, the newest release of each minor version that the Go module proxy lists
  --seed <n>             repeat the same requests; their order varies, since they are sent concurrently
  --members <n>          1 or 3 (1)
  --every <n>            requests between comparisons (2000)
  --workers <n>          requests in flight (8)
  --disturbed            restart members and transfer leadership
  --store <name>         store the run under testdata/oracle

  --campaign             many runs with separate seeds: all releases, one and three members, disturbed and not
  --per-run <n>          requests in each run (10000)
  --json <file>          also write the totals as JSON

  --end-to-end           replicate the load with etcd-syncer, kill it meanwhile, and compare what clients can see
  --destination <v>      etcd version of the destination (3.5.30)
  --kills <n>            SIGKILLs of etcd-syncer (3)

  --from-wal <dir>       send no load; replay the log in a stopped member's data directory (or a copy) and compare
                         it with the database. --line must name its release, and --members its cluster's voters`;

const { values } = parseArgs({
  options: {
    ops: { type: 'string', default: '20000' },
    line: { type: 'string' },
    newest: { type: 'boolean', default: false },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    members: { type: 'string', default: '1' },
    every: { type: 'string', default: '2000' },
    disturbed: { type: 'boolean', default: false },
    store: { type: 'string' },
    workers: { type: 'string', default: '8' },
    campaign: { type: 'boolean', default: false },
    'per-run': { type: 'string', default: '10000' },
    json: { type: 'string', default: '' },
    'end-to-end': { type: 'boolean', default: false },
    destination: { type: 'string', default: '3.5.30' },
    kills: { type: 'string', default: '3' },
    'from-wal': { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

if (values.help) {
  console.log(HELP);
  process.exit(0);
}

// Rejections are routine here, and capturing their stack traces would dominate the client's cost
// for them.
Error.stackTraceLimit = 0;

const TOOLS: FailureTools = {
  run: runOracle,
  store: storeRegression,
  print: line => void process.stdout.write(`${line}\n`),
};

if (values['from-wal'] !== undefined) process.exit(await replay(values['from-wal']));

const INCOMPLETE = 2;
const select = values.newest ? selectNewestReleases : selectReleases;
const { releases, notRun } = await select(values.line);
for (const reason of notRun) console.log(`not run: ${reason}`);
if (releases.length === 0) process.exit(INCOMPLETE);
if (notRun.length > 0) process.exitCode = INCOMPLETE;

if (values['end-to-end']) {
  const destination = await binariesFor(values.destination);
  for (const source of releases) await endToEnd(source, destination);
} else if (values.campaign) {
  const differences = await runCampaign({
    releases,
    operations: Number(values.ops),
    perRun: Number(values['per-run']),
    seed: Number(values.seed),
    json: values.json,
    run: async options => {
      const result = await runOracle({ ...options, workers: Number(values.workers) });
      if (result.failures.length > 0) await reportFailure(options, result, TOOLS);
      return result;
    },
  });
  if (differences > 0) process.exitCode = 1;
} else {
  for (const programs of releases) await runFor(programs);
}

async function replay(dataDir: string): Promise<number> {
  const version = values.line ?? '';
  if (!isRelease(version)) throw new Error('--line must name a release, such as 3.5.30');
  const outcome = await replayMember({ dataDir, version, voters: Number(values.members) });
  const { entries, expected, failures, model } = outcome;
  console.log(`${entries.length} entries, ${model.ambiguous} of them ambiguous from the log alone`);
  for (const kind of model.outcomes.kinds) {
    const counts = [...model.outcomes.of(kind)].map(([what, count]) => `${count} ${what}`);
    console.log(`  ${kind}: ${counts.join(', ')}`);
  }
  for (const failure of failures) console.log(`DIFFERENCE ${failure}`);
  console.log(failures.length === 0 ? 'no difference' : `${failures.length} differences`);
  if (values.store !== undefined) {
    console.log(`stored: ${storeRegression({ name: values.store, entries, expected })}`);
  }
  return failures.length === 0 ? 0 : 1;
}

async function endToEnd(source: EtcdBinaries, destination: EtcdBinaries): Promise<void> {
  const [operations, kills, seed] = [values.ops, values.kills, values.seed].map(Number) as [
    number,
    number,
    number,
  ];
  const result = await runEndToEnd({ source, destination, operations, seed, kills });
  const what = `etcd ${source.version} to ${destination.version}, seed ${seed}`;
  if (result === undefined) {
    console.log(`${what}: the load locked root out of the source, so nothing was compared`);
    return;
  }
  const { requests, things, isAuthOn, held, differences } = result;
  console.log(
    `${what}: ${requests} requests, ${kills} SIGKILLs, ${things} items compared${isAuthOn ? ', including logins and permissions' : ''}; ` +
      `held: ${held.join(', ') || 'nothing'}; ${differences.length} differences`,
  );
  for (const difference of differences) console.log(`DIFFERENCE ${difference}`);
  if (differences.length > 0) process.exitCode = 1;
}

async function runFor(programs: EtcdBinaries): Promise<void> {
  const options = {
    programs,
    operations: Number(values.ops),
    seed: Number(values.seed),
    members: Number(values.members),
    every: Number(values.every),
    disturbed: values.disturbed,
    workers: Number(values.workers),
  };
  const started = performance.now();
  const result = await runOracle(options);
  printResult(options, result, (performance.now() - started) / 1_000);
  if (values.store !== undefined && result.last !== undefined) {
    storeRegression({ name: `${values.store}-${programs.version}`, ...result.last });
  }
  if (result.failures.length === 0) return;
  process.exitCode = 1;
  await reportFailure(options, result, TOOLS);
}
