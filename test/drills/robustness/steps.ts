import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdMember } from '../../kit/cluster.ts';
import { Program } from '../../kit/program.ts';
import type { ReplicaPair } from '../../kit/replica-pair.ts';
import { leaderOf } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import type { Findings } from '../findings.ts';
import type { Clients, Counts } from './clients.ts';
import { enableAuth, standbyEndpoints, startSyncer } from './deployment.ts';

export interface Scenario {
  readonly pair: ReplicaPair;
  readonly clients: Clients;
  readonly findings: Findings;
  /** The locks for which every group waits. The first is taken at the source. */
  readonly heldLocks: readonly [string, ...string[]];
  /** The leader's data directory of each cluster that has stopped accepting writes, oldest first. */
  readonly formerLeaderDirs: string[];
}

/** The steps run in this order, under load that continues from one to the next. */
export const STEPS: readonly (readonly [string, (scenario: Scenario) => Promise<void>])[] = [
  ['age the source and start its clients', ageSource],
  ['seed the standby and start its clients', seedStandby],
  ['kill etcd-syncer', killSyncer],
  ['kill a member of the standby', s => killMember(s, s.pair.members[1] as EtcdMember)],
  ["kill the source's leader", async s => killMember(s, await s.pair.source.leader())],
  ["move the source's clients", moveClients],
  ['promote', promote],
  ["kill the standby's leader", async s => killMember(s, await leaderOf(s.pair, s.pair.members))],
  ['release the held lock', releaseLocks],
];

const RAFT_INDEX = 5_000;
const PROMOTE_TIMEOUT_MS = 180_000;
const PROGRESS_TIMEOUT_MS = 120_000;

/** Successful rounds that each client must add after a step, by its role. */
const ROUNDS: Counts = { worker: 30, watcher: 30, compactor: 1, 'busy-lock': 2 };

/** Groups of clients are named after the cluster at which they start. */
type Group = 'source' | 'standby';

function clientsOf(...groups: readonly Group[]): string[] {
  const perMember = [0, 1, 2].flatMap(i => [`worker${i}`, `watcher${i}`]);
  const roles = [...perMember, 'compactor', 'busy-lock'];
  return groups.flatMap(group => roles.map(role => `${group}/${role}`));
}

/** Waits until each named client has made progress. The validators would accept one that hangs. */
export async function progress(
  { clients }: Scenario,
  names = clientsOf('source', 'standby'),
): Promise<void> {
  const before = (await clients.send('progress', {})).successes;
  const target = (name: string): number =>
    (before[name] ?? 0) + (ROUNDS[name.replace(/^\w+\/|\d+$/g, '')] ?? 1);
  await until(
    async () => {
      const { successes, failures } = await clients.send('progress', {});
      const stalled = names.filter(name => (successes[name] ?? 0) < target(name));
      if (stalled.length === 0) return true;
      throw new Error(`stalled: ${stalled.join(', ')}; errors: ${JSON.stringify(failures)}`);
    },
    'progress of the clients',
    PROGRESS_TIMEOUT_MS,
  );
}

export async function ageSource(scenario: Scenario): Promise<void> {
  const { pair, clients, findings, heldLocks } = scenario;
  const { endpoints } = pair.source;
  await enableAuth(pair);
  const index = await clients.send('age', { endpoints, raftIndex: RAFT_INDEX });
  findings.check('raft index of the source before seeding', index > RAFT_INDEX, index);
  await clients.send('hold-lock', { endpoints, lock: heldLocks[0] });
  await clients.send('connect', { group: 'source', endpoints, heldLocks });
  await progress(scenario, clientsOf('source'));
}

export async function seedStandby(scenario: Scenario): Promise<void> {
  const { pair, clients, heldLocks } = scenario;
  await startSyncer(pair);
  for (const member of pair.members) {
    await until(async () => (await pair.ctl(['get', 'ready'], member)) === '', member.name);
  }
  await clients.send('connect', { group: 'standby', endpoints: standbyEndpoints(pair), heldLocks });
  await progress(scenario);
}

/** The standby lags while etcd-syncer is down, which provides the stale read for the control. */
async function killSyncer(scenario: Scenario): Promise<void> {
  const { pair, clients, findings } = scenario;
  const source = pair.source.endpoints;
  await clients.send('connect-stale-reader', { source, endpoints: standbyEndpoints(pair) });
  await pair.syncer.kill('SIGKILL');
  // A contender at the standby may be holding the busy lock.
  await progress(scenario, ['source/worker0', 'source/watcher0']);
  const lag = await clients.send('read-stale', {});
  findings.check('control: revisions by which the stale read lags', lag > 0, lag);
  await startSyncer(pair);
  await progress(scenario);
}

/** Restarts the member once the workers and watchers at the other members have made progress without it. */
async function killMember(scenario: Scenario, member: EtcdMember): Promise<void> {
  const { source, members } = scenario.pair;
  const position = Math.max(source.members.indexOf(member), members.indexOf(member));
  await member.stop('SIGKILL');
  const elsewhere = clientsOf('source', 'standby').filter(
    name => /\d$/.test(name) && !name.endsWith(String(position)),
  );
  await progress(scenario, elsewhere);
  member.start();
  await progress(scenario);
}

async function moveClients(scenario: Scenario): Promise<void> {
  const { pair, clients, findings, heldLocks } = scenario;
  const endpoints = standbyEndpoints(pair);
  const answers = await clients.send('try-token', { source: pair.source.endpoints, endpoints });
  // On this error a client logs in again. On a timeout it would keep the token and hang.
  findings.check(
    'a token of the source at each member of the standby',
    answers.every(answer => answer === 'etcdserver: invalid auth token'),
    [...new Set(answers)].join('; '),
  );
  await clients.send('move-lock', { endpoints, lock: heldLocks[0] });
  await clients.send('connect', { group: 'source', endpoints, heldLocks });
  await progress(scenario);
}

/** A planned promotion is refused until the last direct write at the source is 30 s old. */
async function promote(scenario: Scenario): Promise<void> {
  const { pair, findings, formerLeaderDirs } = scenario;
  const deadline = Date.now() + PROMOTE_TIMEOUT_MS;
  const refusals: string[] = [];
  for (;;) {
    const command = new Program(['promote', ...pair.operatorArgs]);
    const code = await command.exited();
    const output = `${command.stdout}${command.stderr}`;
    if (code === 0) break;
    const refusal = /PROMOTE_[A-Z_]+/.exec(output)?.[0];
    if (refusal === undefined || Date.now() > deadline) {
      throw new Error(`promote exited with ${code}: ${output}`);
    }
    refusals.push(refusal);
    await sleep(3_000);
  }
  findings.figure('refused promotions', `${refusals.length} ${[...new Set(refusals)].join(', ')}`);
  await progress(scenario);
  formerLeaderDirs.push((await pair.source.leader()).dataDir);
  await Promise.all(pair.source.members.map(member => member.stop('SIGKILL')));
}

export async function releaseLocks(scenario: Scenario): Promise<void> {
  const { clients, findings, heldLocks } = scenario;
  for (const lock of heldLocks) {
    const wasHeld = await clients.send('release-lock', { lock });
    findings.check(`${lock} survives every step`, wasHeld, wasHeld ? 'held' : 'lost');
  }
  const waiters = heldLocks.flatMap(lock => [`source/${lock}`, `standby/${lock}`]);
  await progress(scenario, [...clientsOf('source', 'standby'), ...waiters]);
}
