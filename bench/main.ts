// npm run bench: see README.md.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { basename, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { binariesFor } from '../test/kit/binaries.ts';
import type { Build } from '../test/kit/program.ts';
import { line, pairedRatios, summarise, tables } from './report.ts';
import { archive } from './scenarios/archive.ts';
import { big } from './scenarios/big.ts';
import { bootstrap } from './scenarios/bootstrap.ts';
import { catchUp } from './scenarios/catch-up.ts';
import { clientLatency } from './scenarios/client-latency.ts';
import { endurance } from './scenarios/endurance.ts';
import { failover } from './scenarios/failover.ts';
import { firstCopy } from './scenarios/first-copy.ts';
import { gateway } from './scenarios/gateway.ts';
import { growth } from './scenarios/growth.ts';
import { history } from './scenarios/history.ts';
import { kubernetes } from './scenarios/kubernetes.ts';
import { life } from './scenarios/life.ts';
import { lostSite } from './scenarios/lost-site.ts';
import { micro } from './scenarios/micro.ts';
import { mixed } from './scenarios/mixed.ts';
import { outage } from './scenarios/outage.ts';
import { replicaMode } from './scenarios/replica-mode.ts';
import { replicaSeeding } from './scenarios/replica-seeding.ts';
import { rest } from './scenarios/rest.ts';
import { slowLink } from './scenarios/slow-link.ts';
import { sourceLoad } from './scenarios/source-load.ts';
import { steady } from './scenarios/steady.ts';
import { twoSites } from './scenarios/two-sites.ts';
import { undo } from './scenarios/undo.ts';
import { wan } from './scenarios/wan.ts';
import { watch } from './scenarios/watch.ts';
import { zookeeper } from './scenarios/zookeeper.ts';
import { zookeeperMemory } from './scenarios/zookeeper-memory.ts';
import type { Sample, Scenario } from './types.ts';

const SCENARIOS: readonly Scenario[] = [
  catchUp,
  mixed,
  outage,
  bootstrap,
  steady,
  replicaMode,
  kubernetes,
  clientLatency,
  replicaSeeding,
  failover,
  gateway,
  twoSites,
  firstCopy,
  lostSite,
  history,
  archive,
  undo,
  life,
  rest,
  endurance,
  sourceLoad,
  wan,
  watch,
  zookeeper,
  zookeeperMemory,
  slowLink,
  big,
  growth,
  micro,
];

/** The scenarios and variants that run by default. One round must take less than ten minutes. */
const DEFAULT_SET = new Map([
  [catchUp, ['limit', 'etcd-syncer']],
  [
    replicaMode,
    [
      'replica mode',
      'mirror mode, 100/s',
      'mirror mode, 300/s',
      'make-mirror',
      'native learner, backlog',
    ],
  ],
  [kubernetes, ['backlog']],
  [clientLatency, ['40 ms']],
]);

const USAGE = `Usage: npm run bench -- [--scenario NAME] [--variant NAME] [--rounds N] [--checkout DIR]
bench/README.md describes all options.
`;

const { values } = parseArgs({
  options: {
    scenario: { type: 'string', multiple: true },
    variant: { type: 'string', multiple: true },
    rounds: { type: 'string' },
    scale: { type: 'string', default: '1' },
    out: { type: 'string' },
    source: { type: 'string', default: '3.5.30' },
    destination: { type: 'string', default: '3.5.30' },
    members: { type: 'string', default: '1' },
    apart: { type: 'boolean', default: false },
    'last-step': { type: 'string' },
    checkout: { type: 'string', multiple: true, default: [] },
    node: { type: 'string', multiple: true, default: [] },
    'cpu-prof': { type: 'string' },
    help: { type: 'boolean', short: 'h' },
  },
});
if (values.help) {
  const scenarios = SCENARIOS.map(({ name, what }) => `${name}\n  ${what}\n`).join('');
  process.stdout.write(`${USAGE}\n${scenarios}`);
  process.exit(0);
}

const isDefaultSet = values.scenario === undefined && values.variant === undefined;
const names = values.scenario?.flatMap(list => list.split(',')) ?? ['all'];
const selected = isDefaultSet
  ? [...DEFAULT_SET.keys()]
  : SCENARIOS.filter(({ name }) => names.includes(name) || names.includes('all'));
const unknown = names.filter(name => name !== 'all' && SCENARIOS.every(each => each.name !== name));
const rounds = positive('rounds', values.rounds ?? (isDefaultSet ? '1' : '3'));
const scale = positive('scale', values.scale);
const members = positive('members', values.members);
if (unknown.length > 0) {
  throw new Error(
    `unknown scenario: ${unknown.join()}; available scenarios: all,${SCENARIOS.map(({ name }) => name).join()}`,
  );
}
const [source, destination] = [
  await binariesFor(values.source),
  await binariesFor(values.destination),
];
const otherBuilds = new Map<string, Build>();
for (const dir of values.checkout) {
  const [name, main] = [basename(resolve(dir)), resolve(dir, 'dist/cli/main.js')];
  if (!existsSync(main)) throw new Error(`${main} is missing: run \`npm run build\` in ${dir}`);
  otherBuilds.set(name, { main, ...profiling(name) });
}
for (const node of values.node) {
  const name = `Node.js ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`;
  otherBuilds.set(name, { node, ...profiling(name) });
}

const results = [];
for (const scenario of selected) {
  const { name, what, compared } = scenario;
  const samples: Sample[] = [];
  try {
    await scenario.run({
      source,
      destination,
      rounds,
      scale,
      variants: isDefaultSet ? DEFAULT_SET.get(scenario) : values.variant,
      build: profiling(''),
      otherBuilds,
      members,
      apart: values.apart,
      lastStep: values['last-step'],
      progress: text => process.stderr.write(`${name}: ${text}\n`),
      record: sample => {
        samples.push(sample);
        process.stdout.write(`${name}: ${line(sample)}\n`);
      },
    });
  } finally {
    // Print partial results after a failure too, because they are slow to reproduce.
    if (samples.length > 0) process.stdout.write(tables(scenario, samples));
  }
  const ratios = pairedRatios(samples, compared);
  results.push({ name, what, summaries: summarise(samples), ratios, samples });
}
if (values.variant !== undefined && results.every(({ samples }) => samples.length === 0))
  throw new Error(`no variant matches: ${values.variant.join('; ')}`);
if (values.out !== undefined) {
  const machine = {
    cpus: cpus().length,
    model: cpus()[0]?.model,
    memory_mb: Math.round(totalmem() / 1024 ** 2),
  };
  const run = {
    at: new Date().toISOString(),
    rounds,
    scale,
    members,
    apart: values.apart,
    machine,
    node: process.version,
    etcd: { source: source.version, destination: destination.version },
  };
  writeFileSync(values.out, `${JSON.stringify({ ...run, scenarios: results }, null, 2)}\n`);
}

/** With --cpu-prof, makes etcd-syncer write its profiles to this subdirectory. */
function profiling(subdirectory: string): Build {
  if (values['cpu-prof'] === undefined) return {};
  const dir = resolve(values['cpu-prof'], subdirectory);
  mkdirSync(dir, { recursive: true });
  const script = 'node=$1; shift; exec "$node" --cpu-prof --cpu-prof-dir="$0" "$@"';
  return { launcher: ['/bin/sh', '-c', script, dir] };
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new Error(`--${name} must be a number above 0`);
  return value;
}
