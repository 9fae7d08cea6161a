import { expect, test, vi } from 'vitest';
import { verifyFormerLearner } from '../../../src/learner/membership/former-learner.ts';
import type { LearnerMembership } from '../../../src/learner/membership/learner-member.ts';
import type { PeerHttp } from '../../../src/transport/peer-http.ts';

vi.mock('../../../src/base/util/pause.ts', () => ({ pause: async () => undefined }));

const [CLUSTER, FORMER, PRESENT] = [0xabcn, 5n, 6n];

/**
 * The status and text with which a member rejects the former learner, and the member ID it lists.
 * 'away' means no response.
 */
type Reply = 'away' | readonly [status: number, text: string, lists: bigint];
const REMOVED: Reply = [410, 'removed member', PRESENT];
const UNKNOWN_SENDER: Reply = [404, 'error sender not found', PRESENT];

/** Runs the check against fake members, each of which gives its replies in order. */
async function ask(members: readonly (readonly Reply[])[]): Promise<void> {
  const rounds = members.map(() => -1);
  const get: PeerHttp['get'] = async (url, headers = {}) => {
    const { port, pathname } = new URL(url);
    const at = Number(port) - 1;
    if (pathname === '/members') rounds[at] = (rounds[at] ?? 0) + 1;
    const reply = members[at]?.[rounds[at] ?? 0] ?? 'away';
    if (reply === 'away') throw new Error('no answer');
    const [status, text, lists] = reply;
    if (pathname === '/members') {
      const body = Buffer.from(`[{"id":${lists},"peerURLs":["http://x"]}]`);
      return { status: 200, clusterId: CLUSTER.toString(16), body };
    }
    expect(pathname).toBe(`/raft/stream/message/${FORMER}`);
    // X-Raft-To would make the member open a stream, and X-PeerURLs would make it dial the learner.
    expect([headers['X-Raft-To'], headers['X-PeerURLs']]).toEqual([undefined, '']);
    return { status, clusterId: undefined, body: Buffer.from(`${text}\n`) };
  };
  const others = members.map((_, i) => ({ isLearner: false, peerUrls: [`http://m:${i + 1}`] }));
  await verifyFormerLearner({
    http: { get, urlOf: async ({ peerUrls }) => peerUrls[0] } as PeerHttp,
    membership: { clusterId: CLUSTER, memberId: PRESENT, others } as unknown as LearnerMembership,
    formerId: FORMER,
    signal: new AbortController().signal,
  });
}

test.each<[string, (readonly Reply[])[]]>([
  ['has removed the learner', [[REMOVED]]],
  ['still lists the learner', [[[404, 'error sender not found', FORMER]]]],
  ['recognizes the learner as a peer', [[[412, 'to field mismatch', PRESENT]]]],
  ['does not know the current learner either', [[[404, 'error sender not found', 7n]]]],
  ['is behind a proxy that does not serve the path', [[[404, 'page not found', PRESENT]]]],
  ['has just joined and knows the learner on the second request', [[UNKNOWN_SENDER, REMOVED]]],
  ['has a new member and one that knows the learner', [[UNKNOWN_SENDER], [REMOVED], ['away']]],
])('accepts that the former learner may have belonged to a source that %s', async (_, members) => {
  await expect(ask(members)).resolves.toBeUndefined();
});

test.each<[string, (readonly Reply[])[], string]>([
  [
    'twice reports the learner as unknown',
    [[UNKNOWN_SENDER, UNKNOWN_SENDER]],
    'SOURCE_HISTORY_DIVERGED',
  ],
  [
    'reports the learner as unknown while one member is down',
    [[UNKNOWN_SENDER, UNKNOWN_SENDER], []],
    'SOURCE_HISTORY_DIVERGED',
  ],
  ['does not respond', [['away'], ['away']], 'SOURCE_UNREACHABLE'],
])(
  'does not accept that the former learner belonged to a source that %s',
  async (_, members, code) => {
    await expect(ask(members)).rejects.toMatchObject({ code });
  },
);
