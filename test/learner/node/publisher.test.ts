import { describe, expect, test } from 'vitest';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import type { Member, MembershipState } from '../../../src/base/model/changes.ts';
import { NEW_MEMBERSHIP } from '../../../src/base/model/membership.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import {
  type MemberAnswer,
  type NoAnswer,
  parseVersionResponse,
} from '../../../src/learner/node/member-answers.ts';
import { decidePublish, type PublishInputs } from '../../../src/learner/node/publish-verdict.ts';
import { Publisher, type PublisherOptions } from '../../../src/learner/node/publisher.ts';
import { until } from '../../kit/until.ts';

const LEARNER_ID = 0xabcdn;
const NAME = 'mirror-1';

function member(id: bigint, isLearner = false, name = ''): Member {
  return { id, name, peerUrls: [`http://h${id}:2380`], clientUrls: [], isLearner };
}

function membershipOf(members: readonly Member[], clusterVersion = '3.5.0'): MembershipState {
  return {
    ...NEW_MEMBERSHIP,
    members: new Map(members.map(each => [each.id, each])),
    clusterVersion,
  };
}

const ALL = [member(1n), member(2n), member(3n), member(LEARNER_ID, true)];
const LISTED = new Map(ALL.map(({ id, isLearner }) => [id, isLearner]));
const HEALTHY: MemberAnswer = {
  server: '3.5.30',
  cluster: '3.5.0',
  members: LISTED,
  downgrade: false,
};

function survey(changes: Partial<PublishInputs> = {}): PublishInputs {
  return {
    memberId: LEARNER_ID,
    name: NAME,
    membership: membershipOf(ALL),
    others: [1n, 2n, 3n],
    answers: new Map([1n, 2n, 3n].map(id => [id, HEALTHY])),
    ...changes,
  };
}

function withAnswer(answer: MemberAnswer | NoAnswer | undefined): PublishInputs {
  const answers = new Map(survey().answers);
  if (answer === undefined) answers.delete(2n);
  else answers.set(2n, answer);
  return survey({ answers });
}

describe('deciding whether to publish', () => {
  test('allows publishing when all checks pass', () => {
    expect(decidePublish(survey())).toEqual({
      kind: 'allowed',
      form: 'attributes',
      facts: 'attributes 3.5.0 1=3.5.30 2=3.5.30 3=3.5.30',
    });
  });

  test('counts the name as published only if it matches and the member has no client URLs', () => {
    const named = (learner: Member) => membershipOf([...ALL.slice(0, 3), learner]);
    const own = member(LEARNER_ID, true, NAME);
    expect(decidePublish(survey({ membership: named(own) })).kind).toBe('published');
    const withUrls = { ...own, clientUrls: ['http://h:1'] };
    expect(decidePublish(survey({ membership: named(withUrls) })).kind).toBe('allowed');
    const other = member(LEARNER_ID, true, 'mirror-2');
    expect(decidePublish(survey({ membership: named(other) })).kind).toBe('allowed');
  });

  test.each<[string, PublishInputs]>([
    [
      'learner was removed',
      survey({ membership: { ...membershipOf(ALL), removed: new Set([LEARNER_ID]) } }),
    ],
    ['has not been applied locally', survey({ membership: membershipOf(ALL.slice(0, 3)) })],
    ['promoted', survey({ membership: membershipOf([...ALL.slice(0, 3), member(LEARNER_ID)]) })],
    ['membership is changing', survey({ others: [1n, 2n] })],
    ['membership is changing', survey({ others: [1n, 2n, 4n] })],
    ['member 2 was not queried', withAnswer(undefined)],
    ['member 2 does not answer: refused', withAnswer({ failure: 'refused' })],
    ['reports cluster version 3.6.0', withAnswer({ ...HEALTHY, cluster: '3.6.0' })],
    ['reports cluster version not_decided', withAnswer({ ...HEALTHY, cluster: 'not_decided' })],
    ['downgrade in progress', withAnswer({ ...HEALTHY, downgrade: true })],
    [
      'does not list etcd-syncer',
      withAnswer({ ...HEALTHY, members: new Map([...LISTED].filter(([id]) => id !== LEARNER_ID)) }),
    ],
    [
      'does not list etcd-syncer as a learner',
      withAnswer({ ...HEALTHY, members: new Map(LISTED).set(LEARNER_ID, false) }),
    ],
    [
      'member list that differs',
      withAnswer({ ...HEALTHY, members: new Map(LISTED).set(9n, false) }),
    ],
    ['oldest member runs 3.4', withAnswer({ ...HEALTHY, server: '3.4.23' })],
    ['more than one minor version apart', withAnswer({ ...HEALTHY, server: '3.7.1' })],
    ['does not recognize', withAnswer({ ...HEALTHY, server: '3.8.0' })],
    ['the log has none', survey({ membership: membershipOf(ALL, '') })],
  ])('refuses: %s', (reason, given) => {
    const verdict = decidePublish(given);
    expect(verdict.kind === 'refused' ? verdict.reason : verdict.kind).toContain(reason);
  });
});

/** A publisher whose dependencies a test can change while it runs. */
class Harness {
  members = ALL;
  answer: MemberAnswer | NoAnswer = HEALTHY;
  nowMs = 0;
  ready = true;
  hasLeader = true;
  commit = 10;
  resolved = 10;
  polls = 0;
  readonly proposals: Uint8Array[] = [];
  readonly errors: string[] = [];
  readonly #abort = new AbortController();
  readonly publisher: Publisher;
  #running: Promise<void> = Promise.resolve();

  constructor(options: Partial<PublisherOptions> = {}) {
    this.publisher = new Publisher({
      memberId: LEARNER_ID,
      name: NAME,
      logger: createLogger({ level: 'fatal', format: 'json' }),
      isReady: () => this.ready,
      commit: () => this.commit,
      resolved: () => this.resolved,
      membership: () => membershipOf(this.members),
      others: () => {
        this.polls += 1;
        return this.members.filter(({ id }) => id !== LEARNER_ID);
      },
      ask: () => Promise.resolve(this.answer),
      propose: data => {
        if (this.hasLeader) this.proposals.push(data);
        return this.hasLeader;
      },
      report: (error: SyncerError) => this.errors.push(`${error.code} ${error.message}`),
      now: () => this.nowMs,
      pollMs: 1,
      ...options,
    });
  }

  start(): this {
    this.#running = this.publisher.run(this.#abort.signal);
    return this;
  }

  /** Waits for this many more polls. */
  async waitForPolls(times: number): Promise<void> {
    const target = this.polls + times;
    await until(() => this.polls >= target, 'the publisher to poll');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }
}

describe('the publisher', () => {
  test('proposes once, waits for the entry to be applied, and stops', async () => {
    await using harness = new Harness().start();
    await until(() => harness.proposals.length > 0, 'a proposal');
    expect(harness.publisher.status).toEqual({ state: 'proposed' });
    await harness.waitForPolls(20);
    expect(harness.proposals.length).toBe(1);
    const [data = new Uint8Array(0)] = harness.proposals;
    expect(decodePayload(data, { v2Requests: false })).toMatchObject({
      request: {
        kind: 'cluster-member-attr-set',
        memberId: LEARNER_ID,
        name: NAME,
        clientUrls: [],
      },
    });
    harness.members = [...ALL.slice(0, 3), member(LEARNER_ID, true, NAME)];
    await until(() => harness.publisher.status.state === 'published', 'the name to be published');
    const { polls } = harness;
    await new Promise(resolve => setTimeout(resolve, 20));
    expect(harness.polls).toBe(polls);
    expect(harness.errors).toEqual([]);
  });

  test('repeats a lost proposal after 30 s', async () => {
    await using harness = new Harness().start();
    await until(() => harness.proposals.length === 1, 'a proposal');
    harness.nowMs = 29_999;
    await harness.waitForPolls(20);
    expect(harness.proposals.length).toBe(1);
    harness.nowMs = 30_000;
    await until(() => harness.proposals.length === 2, 'a second proposal');
    const ids = harness.proposals.map(data => {
      const payload = decodePayload(data, { v2Requests: false });
      return payload.kind === 'v3' ? payload.header.id : 0n;
    });
    expect(new Set([...ids, 0n]).size).toBe(3);
  });

  test('waits just as long to retry when there was no leader to propose to', async () => {
    await using harness = new Harness();
    harness.hasLeader = false;
    harness.start();
    await harness.waitForPolls(10);
    harness.hasLeader = true;
    await harness.waitForPolls(10);
    expect(harness.proposals).toEqual([]);
    harness.nowMs = 30_000;
    await until(() => harness.proposals.length === 1, 'a proposal');
  });

  test('requires two matching polls, and starts over if versions change in between', async () => {
    let asked = 0;
    await using harness = new Harness({
      ask: () => {
        asked += 1;
        return Promise.resolve({ ...HEALTHY, server: `3.5.${Math.floor(asked / 3)}` });
      },
    }).start();
    await harness.waitForPolls(30);
    expect(harness.proposals).toEqual([]);
    expect(harness.publisher.status.state).toBe('waiting');
  });

  test('waits until the entries committed at the first poll are applied', async () => {
    await using harness = new Harness();
    harness.commit = 11;
    harness.start();
    await harness.waitForPolls(10);
    expect(harness.proposals).toEqual([]);
    // Under continuing load, entries committed after the first poll do not matter.
    harness.commit = 500;
    harness.resolved = 499;
    await until(() => harness.proposals.length === 1, 'a proposal');
  });

  test('queries no member until it is ready', async () => {
    let asked = 0;
    await using harness = new Harness({
      ask: () => {
        asked += 1;
        return Promise.resolve(HEALTHY);
      },
    });
    harness.ready = false;
    harness.start();
    await harness.waitForPolls(10);
    expect(asked).toBe(0);
    expect(harness.publisher.status).toEqual({ state: 'waiting' });
  });

  test('does not propose if the learner is promoted while the members are queried', async () => {
    await using harness: Harness = new Harness({
      ask: () => {
        harness.ready = false;
        return Promise.resolve(HEALTHY);
      },
    });
    for (let i = 0; i < 5; i += 1) {
      harness.ready = true;
      if (i === 0) harness.start();
      await harness.waitForPolls(3);
    }
    expect(harness.proposals).toEqual([]);
  });

  test('reports an obstacle once, and proceeds when it clears', async () => {
    await using harness = new Harness();
    harness.answer = { failure: 'connection refused' };
    harness.start();
    await harness.waitForPolls(10);
    expect(harness.errors).toEqual([
      "PUBLISH_REFUSED did not publish the learner's name: member 1 does not answer: connection refused",
    ]);
    expect(harness.publisher.status).toEqual({
      state: 'refused',
      reason: 'member 1 does not answer: connection refused',
    });
    harness.answer = HEALTHY;
    await until(() => harness.proposals.length === 1, 'a proposal');
  });
});

test.each(['', '{}', 'null', '[]', '{"etcdserver":"3.5.30"}', '{"etcdserver":1,"etcdcluster":2}'])(
  'rejects %j as a /version response',
  body => {
    expect(() => parseVersionResponse(body)).toThrow();
  },
);
