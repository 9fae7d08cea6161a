import { expect, test, vi } from 'vitest';
import { expectFormerSeat } from '../../../src/sources/raft/former-learner.ts';
import type { Seat } from '../../../src/sources/raft/learner-member.ts';
import type { PeerHttp } from '../../../src/transport/peer-http.ts';

vi.mock('../../../src/base/util/pause.ts', () => ({ pause: async () => undefined }));

const [CLUSTER, FORMER, PRESENT] = [0xabcn, 5n, 6n];

/** Status and text by which a member refuses the former seat, and whom it lists; 'away' = it does not answer. */
type Said = 'away' | readonly [status: number, text: string, lists: bigint];
const REMOVED: Said = [410, 'removed member', PRESENT];
const STRANGER: Said = [404, 'error sender not found', PRESENT];

/** Asks members of which each says one thing after the other. */
async function ask(members: readonly (readonly Said[])[]): Promise<void> {
  const rounds = members.map(() => -1);
  const get: PeerHttp['get'] = async (url, headers = {}) => {
    const { port, pathname } = new URL(url);
    const at = Number(port) - 1;
    if (pathname === '/members') rounds[at] = (rounds[at] ?? 0) + 1;
    const said = members[at]?.[rounds[at] ?? 0] ?? 'away';
    if (said === 'away') throw new Error('no answer');
    const [status, text, lists] = said;
    if (pathname === '/members') {
      const body = Buffer.from(`[{"id":${lists},"peerURLs":["http://x"]}]`);
      return { status: 200, clusterId: CLUSTER.toString(16), body };
    }
    expect(pathname).toBe(`/raft/stream/message/${FORMER}`);
    // With the one a member would open a stream, with the other it would dial us.
    expect([headers['X-Raft-To'], headers['X-PeerURLs']]).toEqual([undefined, '']);
    return { status, clusterId: undefined, body: Buffer.from(`${text}\n`) };
  };
  const others = members.map((_, i) => ({ isLearner: false, peerUrls: [`http://m:${i + 1}`] }));
  await expectFormerSeat({
    http: { get } as PeerHttp,
    sourcePeers: [],
    seat: { clusterId: CLUSTER, memberId: PRESENT, others } as unknown as Seat,
    former: FORMER,
    signal: new AbortController().signal,
  });
}

test.each<[string, (readonly Said[])[]]>([
  ['has removed it', [[REMOVED]]],
  ['still lists it', [[[404, 'error sender not found', FORMER]]]],
  ['talks to it', [[[412, 'to field mismatch', PRESENT]]]],
  ['has not heard of the present one either', [[[404, 'error sender not found', 7n]]]],
  ['is behind something that does not know the question', [[[404, 'page not found', PRESENT]]]],
  ['has just joined, and knows it at the second question', [[STRANGER, REMOVED]]],
  ['has just joined, beside one that knows it', [[STRANGER], [REMOVED], ['away']]],
])('a source that %s had our former seat, or may have had it', async (_, members) => {
  await expect(ask(members)).resolves.toBeUndefined();
});

test.each<[string, (readonly Said[])[], string]>([
  ['says twice that it never did', [[STRANGER, STRANGER]], 'SOURCE_HISTORY_DIVERGED'],
  ['says so with a member away', [[STRANGER, STRANGER], []], 'SOURCE_HISTORY_DIVERGED'],
  ['does not answer', [['away'], ['away']], 'SOURCE_UNREACHABLE'],
])('a source that %s is not taken for the one that had it', async (_, members, code) => {
  await expect(ask(members)).rejects.toMatchObject({ code });
});
