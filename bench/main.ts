// npm run bench: see docs/internals/benchmarks.md.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { basename, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { binariesFor } from '../test/kit/binaries.ts';
import { pairedRatios, summarise, table } from './report.ts';
import { big } from './scenarios/big.ts';
import { bootstrap } from './scenarios/bootstrap.ts';
import { catchUp } from './scenarios/catch-up.ts';
import { endurance } from './scenarios/endurance.ts';
import { growth } from './scenarios/growth.ts';
import { micro } from './scenarios/micro.ts';
import { mixed } from './scenarios/mixed.ts';
import { replicaMode } from './scenarios/replica-mode.ts';
import { replicaSeeding } from './scenarios/replica-seeding.ts';
import { slowLink } from './scenarios/slow-link.ts';
import { sourceLoad } from './scenarios/source-load.ts';
import { steady } from './scenarios/steady.ts';
import { wan } from './scenarios/wan.ts';
import { watch } from './scenarios/watch.ts';
import { zookeeper } from './scenarios/zookeeper.ts';
import { zookeeperMemory } from './scenarios/zookeeper-memory.ts';
import type { Build, Sample, Scenario } from './types.ts';

const SCENARIOS: readonly Scenario[] = [
  catchUp,
  mixed,
  bootstrap,
  steady,
  replicaMode,
  replicaSeeding,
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

const { values } = parseArgs({
  options: {
    scenario: { type: 'string', multiple: true },
    variant: { type: 'string', multiple: true },
    rounds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' },
    out: { type: 'string' },
    source: { type: 'string', default: '3.5.30' },
    destination: { type: 'string', default: '3.5.30' },
    members: { type: 'string', default: '1' },
    apart: { type: 'boolean', default: false },
    checkout: { type: 'string', multiple: true, default: [] },
    node: { type: 'string', multiple: true, default: [] },
    'cpu-prof': { type: 'string' },
  },
});

const selected =
  values.scenario?.flatMap(names => names.split(',')) ?? SCENARIOS.map(({ name }) => name);
const unknown = selected.filter(name => SCENARIOS.every(scenario => scenario.name !== name));
const rounds = positive('rounds', values.rounds);
const scale = positive('scale', values.scale);
const members = positive('members', values.members);
if (unknown.length > 0) {
  throw new Error(
    `unknown scenario: ${unknown.join()}; available scenarios: ${SCENARIOS.map(({ name }) => name).join()}`,
  );
}
const [source, destination] = [
  await binariesFor(values.source),
  await binariesFor(values.destination),
];
const profileDir = values['cpu-prof'];
if (profileDir !== undefined) mkdirSync(profileDir, { recursive: true });
const builds = new Map<string, Build>();
for (const dir of values.checkout) {
  builds.set(basename(resolve(dir)), { main: resolve(dir, 'dist/cli/main.js') });
}
for (const node of values.node) {
  builds.set(`Node.js ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`, { node });
}

const results = [];
for (const scenario of SCENARIOS.filter(({ name }) => selected.includes(name))) {
  const samples: Sample[] = [];
  const progress = (text: string): void => {
    process.stderr.write(`${scenario.name}: ${text}\n`);
  };
  try {
    await scenario.run({
      source,
      destination,
      rounds,
      scale,
      variants: values.variant,
      builds,
      profileDir,
      progress,
      members,
      apart: values.apart,
      record: sample => samples.push(sample),
    });
  } finally {
    // Print partial results after a failure too, because they are slow to reproduce.
    process.stdout.write(`${table(scenario, samples)}\n`);
  }
  const { name, what, ratio } = scenario;
  const ratios = ratio === undefined ? {} : pairedRatios(samples, ratio.figure, ratio.of);
  results.push({ name, what, summaries: summarise(samples), ratios, samples });
}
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

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new Error(`--${name} must be a number above 0`);
  return value;
}
