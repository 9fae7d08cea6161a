import { expect, onTestFinished, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { HeldRequests } from '../../../src/replica/core/held-requests.ts';
import { Setback } from '../../../src/replica/standby-only/attempts.ts';
import type { Channel, MessageFields } from '../../../src/replica/standby-only/channel.ts';
import { InterimLeader } from '../../../src/replica/standby-only/interim-leader.ts';

const TERM = 7;

/** Leads the members 1 to 3, whose logs end at index 20, and appends entry 21. */
function appending() {
  const real = [1n, 2n, 3n].map(id => ({ id }) as Member);
  const listeners = new Set<(message: Message) => void>();
  const sent: MessageFields[] = [];
  const channel = {
    survey: { real, responding: real, ports: { awaitApplied: async () => undefined } },
    signal: new AbortController().signal,
    listeners,
    proposals: new HeldRequests(),
    send: (_: Member, fields: MessageFields) => sent.push(fields),
  };
  const lead = { term: TERM, end: { term: 5, index: 20 }, followers: real };
  const leader = new InterimLeader(channel as unknown as Channel, lead, new HeldRequests());
  onTestFinished(() => leader[Symbol.dispose]());
  return {
    leader,
    committing: leader.commit([Uint8Array.of(1)]),
    announcedCommit: () => Math.max(...sent.map(({ commit = 0 }) => commit)),
    receive(fields: MessageFields): void {
      for (const listener of listeners) listener(message(fields));
    },
  };
}

test('commits an entry only once a majority has stored it', async () => {
  const { committing, announcedCommit, receive } = appending();
  const stored = { type: MessageType.AppResp, term: TERM, index: 21 };
  receive({ ...stored, from: 1n });
  receive({ ...stored, from: 2n, reject: true });
  expect(announcedCommit()).toBe(0);
  receive({ ...stored, from: 3n });
  expect(announcedCommit()).toBe(21);
  await committing;
});

test('steps down when a member enters a higher term, but not for a pre-vote', async () => {
  const { leader, committing, receive } = appending();
  receive({ type: MessageType.PreVote, from: 1n, term: TERM + 1 });
  expect(leader.signal.aborted).toBe(false);
  receive({ type: MessageType.Vote, from: 1n, term: TERM + 1 });
  expect(leader.signal.aborted).toBe(true);
  await expect(committing).rejects.toThrow(Setback);
});
