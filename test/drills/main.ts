// Long-running tests on real clusters. See `npm run drills -- --help`.
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { binariesFor } from '../kit/binaries.ts';
import { applications } from './applications/drill.ts';
import { check } from './check.ts';
import { controlPlane, controlPlaneSwitchover } from './control-plane/drill.ts';
import { etcdctl } from './etcdctl.ts';
import { type Drill, type DrillOptions, Findings } from './findings.ts';
import { gateway } from './gateway/drill.ts';
import { kills } from './kills.ts';
import { kubeadm } from './kubeadm/drill.ts';
import { kubernetes } from './kubernetes.ts';
import { leader } from './leader.ts';
import { learner } from './learner.ts';
import { leases } from './leases.ts';
import { lifecycle } from './lifecycle/drill.ts';
import { lockedOut } from './locked-out.ts';
import { migration } from './migration/drill.ts';
import { outage } from './outage.ts';
import { packages, packagesArm64 } from './packages/drill.ts';
import { passwords } from './passwords.ts';
import { patroni } from './patroni.ts';
import { pods } from './pods/drill.ts';
import { powerLoss } from './power-loss/drill.ts';
import { promote } from './promote.ts';
import { replicaKills, replicaPromotions } from './replica.ts';
import { replicaTakeover } from './replica-takeover.ts';
import { robustness } from './robustness/robustness.ts';
import { switchover } from './robustness/switchover.ts';
import { snapshotDamage } from './snapshot-damage.ts';
import { snapshotFile } from './snapshot-file.ts';
import { snapshotKills } from './snapshot-kills.ts';
import { snapshotRestart } from './snapshot-restart.ts';
import { soak } from './soak/drill.ts';
import { switchoverKills, switchoverRecovery, switchoverTakeovers } from './switchover-faults.ts';
import { takeover } from './takeover.ts';

const DRILLS: readonly Drill[] = [
  kills,
  leader,
  outage,
  etcdctl,
  learner,
  snapshotRestart,
  snapshotFile,
  snapshotKills,
  snapshotDamage,
  takeover,
  promote,
  lockedOut,
  check,
  leases,
  passwords,
  patroni,
  applications,
  migration,
  gateway,
  kubernetes,
  replicaKills,
  replicaPromotions,
  replicaTakeover,
  lifecycle,
  powerLoss,
  robustness,
  controlPlane,
  switchover,
  switchoverKills,
  switchoverTakeovers,
  switchoverRecovery,
  controlPlaneSwitchover,
  packages,
  packagesArm64,
  pods,
  kubeadm,
  soak,
];

const OPTIONS = {
  only: { type: 'string', default: '' },
  source: { type: 'string', default: '3.5.30' },
  destination: { type: 'string', default: '3.5.30' },
  kills: { type: 'string', default: '50' },
  cuts: { type: 'string', default: '20' },
  freezes: { type: 'string', default: '20' },
  shutdowns: { type: 'string', default: '10' },
  changes: { type: 'string', default: '10' },
  outage: { type: 'string', default: '60' },
  deciding: { type: 'string', default: '90' },
  windows: { type: 'string', default: '8' },
  window: { type: 'string', default: '5' },
  apart: { type: 'boolean', default: false },
  seats: { type: 'string', default: '3' },
  keys: { type: 'string', default: '200000' },
  leases: { type: 'string', default: '100000' },
  floor: { type: 'string', default: '600' },
  rounds: { type: 'string', default: '1' },
  switchovers: { type: 'string', default: '20' },
  flips: { type: 'string', default: '1000' },
  seed: { type: 'string', default: '1' },
  releases: { type: 'string', default: '' },
  requests: { type: 'string', default: '20000' },
  minutes: { type: 'string', default: '' },
  episodes: { type: 'string', default: '8' },
  life: { type: 'string', default: '' },
  parts: { type: 'string', default: '' },
  timeout: { type: 'string', default: '120' },
  json: { type: 'string', default: '' },
  help: { type: 'boolean', default: false },
} as const;

const HELP = `npm run drills -- [options]

${DRILLS.map(({ name, about }) => `  ${name.padEnd(24)}  ${about}`).join('\n')}

  --only <drills>        comma-separated drills to run (default: all but soak)
  --source <version>     etcd version of the source (3.5.30)
  --destination <version>
  --releases <versions>  etcd versions that lifecycle, power-loss and replica-* use in turn (--source)
  --kills <n>            SIGKILLs of etcd-syncer, the active instance or the source (50)
  --cuts <n>             cuts in each part of power-loss (20)
  --freezes <n>          SIGSTOPs of the active instance (20)
  --shutdowns <n>        SIGTERMs of the active instance (10)
  --changes <n>          leader changes at the source (10)
  --outage <seconds>     length of the uninterrupted destination outage (60)
  --deciding <seconds>   time from the loss of a site to the failover in applications and
                         migration (90)
  --windows <n>          measurement windows, both with and without etcd-syncer (8)
  --window <seconds>     length of a window (5)
  --apart                pin the source and the load to one CPU, and the rest to another
  --seats <n>            times that the learner is removed, and is made a voter (3)
  --leases <n>           leases in the leases and locked-out drills (100000)
  --floor <seconds>      --lease-ttl-floor in the leases drill (600)
  --rounds <n>           rounds of snapshot-file, switchover-*, replica-kills and replica-promotions,
                         or seeds of lifecycle (1)
  --switchovers <n>      switchovers in the switchover drill (20)
  --flips <n>            bit flips, and truncations, in the snapshot-damage drill (1000)
  --keys <n>             keys in the snapshot, check and locked-out drills (200000)
  --requests <n>         requests in each round of replica-kills (20000)
  --minutes <n>          start new lifecycle seeds for this long, instead of --rounds;
                         the length of the soak (60)
  --episodes <n>         episodes for each lifecycle seed (8)
  --life <text>          lifecycle conditions to fix, such as mode=mirror, and any steps to replay;
                         network=sites runs it on two sites with real network faults, as root
  --timeout <seconds>    time after which lifecycle and power-loss take a pair to be stuck, and
                         applications a client (120)
  --parts <pattern>      run only the parts whose name matches this regular expression, such as
                         replica-new in the pods drill, or frozen in the gateway drill
  --seed <n>             the first seed (1)
  --json <file>          also write the results as JSON

Set TEST_PROGRAM to the dist/cli/main.js of another build to test that one.
Exits with 0 if every check passes, 1 if one fails, and otherwise 2 if a drill lacks a tool.`;

interface Result {
  readonly drill: string;
  readonly seconds: number;
  readonly findings: Findings;
  /** Required tools that are not installed. If there are any, the drill was not run. */
  readonly lacking: readonly string[];
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const byDefault = DRILLS.filter(drill => drill !== soak).map(({ name }) => name);
  const wanted = values.only === '' ? byDefault : values.only.split(',');
  const unknown = wanted.find(name => DRILLS.every(drill => drill.name !== name));
  if (unknown !== undefined) throw new Error(`unknown drill ${unknown}: see --help`);
  const options: DrillOptions = {
    source: await binariesFor(values.source),
    destination: await binariesFor(values.destination),
    kills: count(values.kills, 'kills'),
    cuts: count(values.cuts, 'cuts'),
    freezes: count(values.freezes, 'freezes'),
    shutdowns: count(values.shutdowns, 'shutdowns'),
    changes: count(values.changes, 'changes'),
    outage: count(values.outage, 'outage'),
    deciding: count(values.deciding, 'deciding'),
    windows: count(values.windows, 'windows'),
    window: count(values.window, 'window'),
    apart: values.apart,
    seats: count(values.seats, 'seats'),
    keys: count(values.keys, 'keys'),
    leases: count(values.leases, 'leases'),
    floor: count(values.floor, 'floor'),
    rounds: count(values.rounds, 'rounds'),
    switchovers: count(values.switchovers, 'switchovers'),
    flips: count(values.flips, 'flips'),
    seed: count(values.seed, 'seed'),
    releases: await Promise.all(
      (values.releases || values.source).split(',').map(version => binariesFor(version)),
    ),
    requests: count(values.requests, 'requests'),
    minutes: values.minutes === '' ? 0 : count(values.minutes, 'minutes'),
    episodes: count(values.episodes, 'episodes'),
    life: values.life,
    parts: values.parts,
    timeout: count(values.timeout, 'timeout'),
  };
  const results: Result[] = [];
  for (const drill of DRILLS) {
    if (!wanted.includes(drill.name)) continue;
    console.error(`${drill.name}: ${drill.about} ...`);
    results.push(await runDrill(drill, options));
  }
  if (values.releases === '')
    console.log(`etcd ${options.source.version} to etcd ${options.destination.version}\n`);
  console.log(table(results));
  if (values.json !== '') writeFileSync(values.json, asJson(options, results));
  const failed = results.filter(({ findings }) => !findings.passed);
  const notRun = results.filter(({ lacking }) => lacking.length > 0);
  const names = (of: readonly Result[]): string => of.map(({ drill }) => drill).join(', ');
  if (failed.length > 0) console.log(`\nFAILED: ${names(failed)}`);
  for (const { drill, lacking } of notRun)
    console.log(`not run: the drill ${drill}, which needs ${lacking.join(', ')}`);
  if (failed.length > 0) return 1;
  if (notRun.length > 0) return 2;
  console.log('\neverything holds');
  return 0;
}

/** A drill that throws is recorded as failed, so that the others still run. */
async function runDrill(drill: Drill, options: DrillOptions): Promise<Result> {
  const findings = new Findings(new RegExp(options.parts));
  const lacking = drill.missingTools?.(options) ?? [];
  if (lacking.length > 0) return { drill: drill.name, seconds: 0, findings, lacking };
  const startedMs = performance.now();
  try {
    await drill.run(options, findings);
    if (options.parts !== '' && findings.partsRun === 0) throw new Error('no part matches --parts');
  } catch (error) {
    console.error(error);
    findings.none('aborted by an error', [error instanceof Error ? error.message : String(error)]);
  }
  return { drill: drill.name, seconds: (performance.now() - startedMs) / 1_000, findings, lacking };
}

function table(results: readonly Result[]): string {
  const rows = results.flatMap(({ drill, seconds, findings, lacking }) =>
    lacking.length > 0
      ? []
      : [
          ...findings.rows.map(({ what, value, holds }) => [drill, what, verdict(holds), value]),
          [drill, 'total seconds', '', seconds.toFixed(0)],
        ],
  );
  const widths = [0, 1, 2].map(column => Math.max(...rows.map(row => row[column]?.length ?? 0)));
  return rows
    .map(row =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

function verdict(holds: boolean | undefined): string {
  if (holds === undefined) return '';
  return holds ? 'holds' : 'FAILS';
}

function asJson(
  { source, destination, releases, ...options }: DrillOptions,
  results: readonly Result[],
) {
  const drills = results.map(({ drill, seconds, findings, lacking }) => ({
    drill,
    seconds: Math.round(seconds),
    holds: lacking.length === 0 && findings.passed,
    lacking,
    findings: findings.rows,
  }));
  const etcd = {
    source: source.version,
    destination: destination.version,
    releases: releases.map(({ version }) => version),
  };
  return `${JSON.stringify({ ...etcd, node: process.version, options, drills }, null, 2)}\n`;
}

function count(text: string, name: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1)
    throw new Error(`--${name} must be a positive integer, not ${text}`);
  return value;
}

// An aborted drill leaves timers and watches open, which would keep the process alive.
process.exit(await main());
