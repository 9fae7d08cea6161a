import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdMember } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { Load } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import { CheckpointWatch } from './checkpoint-watch.ts';
import { type Drill, spread } from './findings.ts';
import { checkSingleWrites, SingleWrites } from './single-writes.ts';

const SETTLE_MS = 120_000;
const CALM_MS = 2_000;

/** Alternately kills and restarts the source's leader, and transfers its leadership. */
export const leader: Drill = {
  name: 'leader',
  about: "the source's leader killed and restarted, or moved, under load",
  async run(options, findings) {
    await using pair = await Pair.start({ ...options, sourceSize: 3 });
    await using watch = await CheckpointWatch.start(pair.destination.endpoints);
    const { syncer, source } = pair;
    syncer.start();
    await syncer.caughtUp();
    const before = await syncer.status();
    const load = new Load({ endpoints: source.endpoints, seed: options.seed });
    const singles = new SingleWrites(source.endpoints);
    const pauses: number[] = [];
    let moves = 0;
    for (let change = 0; change < options.changes; change += 1) {
      await sleep(CALM_MS);
      const old = await leaderOf(pair);
      const startedMs = performance.now();
      if (change % 2 === 0) await old.stop('SIGKILL');
      else moves += await moveLeader(pair, old);
      await until(async () => (await leaderOf(pair)) !== old, 'another leader');
      await untilWriteReplicates(pair);
      pauses.push((performance.now() - startedMs) / 1_000);
      if (!old.isRunning) old.start();
    }
    await sleep(CALM_MS);
    await load.stop();
    await singles.stop();
    await source.ready();
    findings.none('differences at the end', await pair.settledDifferences(SETTLE_MS));
    await watch.complete();
    const after = await syncer.status();
    const { keys, leases } = await readContents(pair.destination.endpoints);
    findings.figure(
      'changes',
      `${options.changes}: ${options.changes - moves} kills, ${moves} moves`,
    );
    findings.figure('term', `${before.source.term} to ${after.source.term}`);
    findings.figure("seconds until the new leader's first write was replicated", spread(pauses, 1));
    findings.figure('longest gap between checkpoints, in seconds', watch.longestPause().toFixed(1));
    findings.figure('successful requests', load.done + singles.done);
    findings.figure('failed requests', `${load.failed + singles.failed} ${load.lastFailure}`);
    findings.figure('keys, leases compared', `${keys.size}, ${leases.size}`);
    await checkSingleWrites(pair, findings);
    findings.none('checkpoints that went backwards or were missed', watch.faults());
    findings.check('processes that claimed the checkpoint', watch.writers === 1, watch.writers);
    const votes = await votesAnswered(pair);
    findings.check('vote requests sent to the learner', votes === 0, votes);
    const { withLearner, total } = voteLines(pair, after.source.member_id);
    findings.check("election lines in the members' logs", total > 0, total);
    findings.none('election lines that name the learner', withLearner);
  },
};

async function leaderOf(pair: Pair): Promise<EtcdMember> {
  let found: EtcdMember | undefined;
  await until(async () => {
    found = await pair.source.leader();
    return true;
  }, 'a leader');
  if (found === undefined) throw new Error('the source has no leader');
  return found;
}

/**
 * Transfers leadership to another voter, retrying while the transfer is refused because the target
 * is not up to date.
 */
async function moveLeader(pair: Pair, from: EtcdMember): Promise<number> {
  await until(async () => {
    for (const line of (await pair.source.etcdctl(['member', 'list'])).trim().split('\n')) {
      const [id, , name, , , isLearner] = line.split(',').map(field => field.trim());
      if (id === undefined || name === from.name || isLearner === 'true') continue;
      await pair.source.etcdctl(['move-leader', id]);
      return true;
    }
    return false;
  }, 'the leader to move');
  return 1;
}

/** Waits until a write committed after the leader change has reached the destination. */
async function untilWriteReplicates(pair: Pair): Promise<void> {
  await until(async () => {
    const value = `${Date.now()}`;
    await pair.source.etcdctl(['put', '/after-change', value]);
    await until(
      async () => (await pair.destination.etcdctl(['get', '/after-change'])).includes(value),
      'the write after the change',
    );
    return true;
  }, 'a write through the new leader');
}

async function votesAnswered(pair: Pair): Promise<number> {
  let sum = 0;
  const metrics = await pair.syncer.get('/metrics');
  for (const [, value] of metrics.matchAll(/^etcd_syncer_votes_total(?:\{[^}]*\})? (\d+)$/gm)) {
    sum += Number(value);
  }
  return sum;
}

/**
 * Finds raft's election lines in the members' logs. Returns their total, and the lines that contain
 * the learner's ID.
 */
function voteLines(pair: Pair, memberId: string): { withLearner: string[]; total: number } {
  const withLearner: string[] = [];
  let total = 0;
  for (const member of pair.source.members) {
    for (const line of member.log().split('\n')) {
      if (!/Msg(Pre)?Vote|became (pre-)?candidate|elected leader/.test(line)) continue;
      total += 1;
      if (line.includes(memberId)) withLearner.push(line);
    }
  }
  return { withLearner, total };
}
