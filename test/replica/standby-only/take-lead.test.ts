import { expect, test } from 'vitest';
import type { Position } from '../../../src/base/model/position.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { TERMS_PER_LEADERSHIP } from '../../../src/replica/core/terms.ts';
import type { Channel } from '../../../src/replica/standby-only/channel.ts';
import { takeLead } from '../../../src/replica/standby-only/take-lead.ts';

const { App, AppResp, PreVote, PreVoteResp, Vote, VoteResp } = MessageType;
/** A term in which etcd-syncer has led. */
const TERM = 2 * TERMS_PER_LEADERSHIP;
const END = { term: TERM, index: 20 };

/** The response of a member that has no leader, and whose log ends at `end`. */
function respond({ type, term, index }: Message, end: Position): Message | undefined {
  if (type === PreVote && term < end.term)
    return message({ type: PreVoteResp, term: end.term, reject: true });
  if (type === PreVote) return message({ type: PreVoteResp, term });
  if (type === Vote) return message({ type: VoteResp, term });
  if (type !== App) return undefined;
  const hint = { reject: true, rejectHint: end.index, logTerm: end.term };
  return message({ type: AppResp, term, index, ...hint });
}

/** Tries to lead the members m0, m1 and so on. One without a log is down. */
function lead(ends: readonly (Position | undefined)[], { losesStream = false } = {}) {
  const real = ends.map((_, i) => ({ id: BigInt(i), name: `m${i}` }));
  const channel = {
    survey: { real, responding: real },
    lostStreams: 0,
    async ask(...[to, request, matches]: Parameters<Channel['ask']>) {
      const end = ends[Number(to.id)];
      if (losesStream && request?.type === Vote) channel.lostStreams += 1;
      const response = end && request && respond(message(request), end);
      return response && matches(response) ? { ...response, from: to.id } : undefined;
    },
  };
  return takeLead(channel as unknown as Channel, () => undefined);
}

test('continues the log that a majority has', async () => {
  expect(await lead([END, undefined, END])).toMatchObject({
    end: END,
    followers: [{ name: 'm0' }, { name: 'm2' }],
  });
});

test('half of the members cannot elect it', async () => {
  await expect(lead([END, END, undefined, undefined])).rejects.toThrow(
    'most members do not answer',
  );
});

test('the log to copy is the longest of those with the latest term', async () => {
  const ends = [
    { term: TERM, index: 30 },
    { term: TERM + 1, index: 20 },
    { term: TERM + 1, index: 21 },
  ];
  // The member whose log is copied is asked to campaign, which these members never do.
  await expect(lead(ends)).rejects.toThrow('m2 does not campaign');
});

test('does not lead a cluster that has written its own log', async () => {
  const own = { term: TERM + TERMS_PER_LEADERSHIP, index: 21 };
  expect(await lead([own, own, own])).toBe('own-log');
});

test('gives up an election during which another process has taken over a stream', async () => {
  await expect(lead([END, END, END], { losesStream: true })).rejects.toThrow('another process');
});
