import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { required } from '../../base/util/required.ts';
import { whileAdvancing } from '../../base/util/while-advancing.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { CAMPAIGN_TRANSFER } from '../../raft/vote.ts';
import { MAX_INDEX } from '../core/election.ts';
import {
  copyTermAfter,
  isCopyTerm,
  isStandbyLog,
  lastTermOf,
  leadershipOf,
  nextLeadership,
} from '../core/terms.ts';
import { Setback } from './attempts.ts';
import type { Channel, MessageFields } from './channel.ts';
import { isMajority, namesOf } from './members.ts';

/*
 * Becomes the standby's leader without having its log. The election claims the longest possible log,
 * and the leader then continues the best log among a majority, which has every committed entry.
 */

const { App, AppResp, HeartbeatResp, PreVote, PreVoteResp, TimeoutNow, Vote, VoteResp } =
  MessageType;
const RESPONSE_MS = 1_000;
/** A member that is far behind needs a snapshot, whose progress only its client port shows. */
const COPY_STALLED_MS = 600_000;
/** A member answers nothing while it installs one. */
const INSTALL_MS = 15_000;
const COPY_TICK_MS = 50;

export interface Lead {
  readonly term: number;
  /** The last entry of the best log. */
  readonly end: Position;
  /** The members that have it, which are a majority. */
  readonly followers: readonly Member[];
}

interface MemberLog extends Position {
  readonly member: Member;
}

/** Returns `led` if the members follow another leader, and `own-log` if one of them wrote last. */
export async function takeLead(
  channel: Channel,
  onElected: () => void,
): Promise<Lead | 'led' | 'own-log'> {
  let copyTerm: number | undefined;
  for (;;) {
    const term = await campaign(channel, copyTerm);
    if (term === undefined) return 'led';
    onElected();
    const logs = await fromMajority(channel, member => readLog(channel, member, term));
    const [best] = logs.toSorted((a, b) => b.term - a.term || b.index - a.index);
    const end = required(best, "a member's log");
    if (!isStandbyLog(end.term)) return 'own-log';
    const followers = logs
      .filter(log => log.term === end.term && log.index === end.index)
      .map(({ member }) => member);
    if (followers.length === logs.length) return { term, end, followers };
    if (copyTerm !== undefined && isMajority(followers.length, channel.survey))
      return { term, end, followers };
    copyTerm = copyTermAfter(term);
    await copyLog(channel, end, copyTerm);
  }
}

/**
 * Returns the term that was won; undefined if the members have a leader.
 *
 * @param copyTerm the term of a leader that this process has set up, and may therefore depose
 */
async function campaign(channel: Channel, copyTerm?: number): Promise<number | undefined> {
  const { lostStreams, survey } = channel;
  // A member responds to a PreVote for term 1 with its current term, even if it has a leader.
  const query = { type: PreVote, term: 1 };
  const reports = await fromMajority(channel, member =>
    channel.ask(
      member,
      query,
      ({ type, reject, term }) => type === PreVoteResp && (reject || term === 1),
      RESPONSE_MS,
    ),
  );
  const highest = Math.max(...reports.map(({ term }) => term));
  const isForced = copyTerm !== undefined && leadershipOf(highest) <= leadershipOf(copyTerm);
  const term = lastTermOf(nextLeadership(highest, Math.random()));
  const candidacy = { term, index: MAX_INDEX, logTerm: term - 1 };
  const wins = async (request: MessageFields, responseType: number): Promise<boolean> => {
    const isGranted = (response: Message): boolean =>
      response.type === responseType && response.term === term && !response.reject;
    const voters = survey.responding.filter(({ id }) => reports.some(({ from }) => from === id));
    const votes = await fromEach(voters, member =>
      channel.ask(member, { ...candidacy, ...request }, isGranted, RESPONSE_MS),
    );
    // Another process with this ID could win the same term, but only by taking over a stream.
    if (channel.lostStreams !== lostStreams)
      throw new Setback('another process is using the same virtual member');
    return isMajority(votes.length, survey);
  };
  // A pre-vote comes first, so that a member that alone has lost its leader keeps its term.
  if (!(isForced || (await wins({ type: PreVote }, PreVoteResp)))) return undefined;
  const vote = { type: Vote, ...(isForced && { context: CAMPAIGN_TRANSFER }) };
  return (await wins(vote, VoteResp)) ? term : undefined;
}

/**
 * Finds a member's last entry, apart from those of a copy term. When a member rejects an append, it
 * names its last entry whose term is at most the append's.
 */
async function readLog(
  channel: Channel,
  member: Member,
  term: number,
): Promise<MemberLog | undefined> {
  for (let [index, logTerm] = [MAX_INDEX, term]; ; index -= 1) {
    const isRejection = (response: Message): boolean =>
      response.type === AppResp && response.term === term && response.index === index;
    const probe = { type: App, term, index, logTerm };
    const hint = await channel.ask(member, probe, isRejection, RESPONSE_MS);
    if (hint === undefined || hint.logTerm > logTerm) return undefined;
    if (!isCopyTerm(hint.logTerm)) return { member, index: hint.rejectHint, term: hint.logTerm };
    logTerm = hint.logTerm - 1;
  }
}

/**
 * Lets the best member lead until the others have its log. The virtual members vote for it but
 * acknowledge nothing, so it commits no client's write before the revisions are skipped.
 */
async function copyLog(channel: Channel, best: MemberLog, term: number): Promise<void> {
  const { ports, responding, remaining } = channel.survey;
  const { member: leader, index } = best;
  // A vote that arrived first would move it to that term as a follower.
  const isCampaign = (message: Message): boolean => message.type === Vote && message.term === term;
  if (!(await channel.ask(leader, { type: TimeoutNow, term: term - 1 }, isCampaign, RESPONSE_MS)))
    throw new Setback(`${namesOf([leader])} does not campaign`);
  const support = (): void => {
    for (const { id: from } of remaining)
      for (const type of [VoteResp, HeartbeatResp])
        void ports.tryPost(leader, raftMessage({ type, from, to: leader.id, term }));
  };
  const isHeartbeat = (message: Message): boolean =>
    message.type === MessageType.Heartbeat && message.term === term;
  const isAnyInstalling = async (): Promise<boolean> => {
    const before = await channel.progress();
    return (await channel.progress()) !== before;
  };
  let isCopying = true;
  const awaitCopy = async (member: Member): Promise<void> => {
    const probe = { type: App, term, index, logTerm: best.term };
    const isAnswer = ({ type }: Message): boolean => type === AppResp;
    while (isCopying) {
      if (!(await channel.ask(leader, undefined, isHeartbeat, RESPONSE_MS))) break;
      if (member === leader) return;
      const answer = await channel.ask(member, probe, isAnswer, INSTALL_MS);
      if (answer === undefined && !(await isAnyInstalling())) break;
      if (answer?.index === index && !answer.reject) return;
    }
    throw new Setback(`${namesOf([member])} has not received the log of ${namesOf([leader])}`);
  };
  const timer = setInterval(support, COPY_TICK_MS);
  support();
  const stalled = (): Error => new Setback('most members are still behind');
  const results = await whileAdvancing(
    { progress: channel.progress, stallMs: COPY_STALLED_MS, stalled },
    () => mostSettled(responding.map(awaitCopy), RESPONSE_MS),
  ).finally(() => {
    clearInterval(timer);
    isCopying = false;
  });
  const failures = results.filter(result => result.status === 'rejected');
  if (!isMajority(results.length - failures.length, channel.survey))
    throw failures[0]?.reason ?? stalled();
  // Without the virtual members, it would not have needed their acknowledgements.
  const listed = await ports.listAt(leader);
  if (!remaining.every(({ id }) => listed.some(member => member.id === id)))
    throw new Setback('the virtual members are being removed');
}

async function fromMajority<T>(
  { survey }: Channel,
  ask: (member: Member) => Promise<T | undefined>,
): Promise<T[]> {
  const answers = await fromEach(survey.responding, ask);
  if (isMajority(answers.length, survey)) return answers;
  throw new Setback('most members do not answer raft messages');
}

async function fromEach<T>(
  members: readonly Member[],
  ask: (member: Member) => Promise<T | undefined>,
): Promise<T[]> {
  return (await Promise.all(members.map(ask))).filter(answer => answer !== undefined);
}
