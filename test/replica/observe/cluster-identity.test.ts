import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import {
  decideAfterPoll,
  decideAfterSearch,
  type Expectation,
  identifyCluster,
  isDetached,
  otherUrls,
  type Poll,
} from '../../../src/replica/observe/cluster-identity.ts';
import type { ClusterView } from '../../../src/transport/discovery.ts';

const KNOWN_ID = 0xan;
const OTHER_ID = 0xbn;

function peerUrl(id: number): string {
  return `http://etcd-${id}:2380`;
}

function server(id: number): Member {
  const urls = { peerUrls: [peerUrl(id)], clientUrls: [`http://etcd-${id}:2379`] };
  return { id: BigInt(id), name: `etcd-${id}`, ...urls, isLearner: false };
}

function unstarted(id: number): Member {
  return { ...server(id), name: '', clientUrls: [] };
}

function view(clusterId: bigint, ...members: Member[]): ClusterView {
  return { clusterId, members };
}

/** A poll of servers 1 to `asked`. */
function poll(asked: number, ...views: ClusterView[]): Poll {
  return { asked: Array.from({ length: asked }, (_, i) => peerUrl(i + 1)), views };
}

function standbyOf(...ids: number[]): Expectation {
  const known = { clusterId: KNOWN_ID, members: ids.map(server) };
  return { role: 'standby', known, pinnedId: undefined };
}

const [A, B, C] = [server(1), server(2), server(3)];
const VIRTUAL: Member = { ...unstarted(9), name: 'etcd-syncer-of-c-1' };
const WHOLE = view(KNOWN_ID, A, B, C);
const ALONE = view(KNOWN_ID, A);
const ATTACHED = view(KNOWN_ID, A, VIRTUAL);
const FOREIGN = view(OTHER_ID, A, B, C);
const STANDBY = standbyOf(1, 2, 3);
const UNKNOWN: Expectation = { ...STANDBY, known: undefined };
const SOURCE: Expectation = { ...STANDBY, role: 'source' };
const PINNED: Expectation = { ...SOURCE, pinnedId: KNOWN_ID };

/** A list of views stands for an update from them. */
type Outcome = ClusterView[] | 'ignore' | 'search' | 'locate';

function decisionOf(outcome: Outcome, { asked }: Poll): unknown {
  if (typeof outcome === 'string') return { kind: outcome };
  return { kind: 'update', poll: { asked, views: outcome } };
}

describe('a poll of the known URLs', () => {
  test.each<[string, Expectation, Poll, Outcome]>([
    ['accepts the known cluster from one member', STANDBY, poll(3, WHOLE), [WHOLE]],
    ['prefers the known cluster to a majority', STANDBY, poll(3, FOREIGN, WHOLE, FOREIGN), [WHOLE]],
    ['accepts any cluster if none is known', UNKNOWN, poll(3, FOREIGN), [FOREIGN]],
    ['searches if no member responds', STANDBY, poll(3), 'search'],
    ['searches if no member of an unknown cluster responds', UNKNOWN, poll(3), 'search'],
    ['ignores a standby member that runs alone', STANDBY, poll(3, ALONE), 'ignore'],
    ['accepts a short list beside a full one', STANDBY, poll(3, ALONE, WHOLE), [ALONE, WHOLE]],
    ['accepts half of the known members', standbyOf(1, 2), poll(2, ALONE), [ALONE]],
    [
      'accepts a short list with a virtual member',
      standbyOf(1, 2, 3, 4, 5),
      poll(5, ATTACHED),
      [ATTACHED],
    ],
    ['accepts a source that has shrunk', SOURCE, poll(3, ALONE), [ALONE]],
    ['searches if one URL has passed to another cluster', STANDBY, poll(3, FOREIGN), 'search'],
    ['searches if half of the URLs have', standbyOf(1, 2), poll(2, FOREIGN), 'search'],
    [
      'accepts another cluster at most URLs',
      STANDBY,
      poll(3, FOREIGN, FOREIGN),
      [FOREIGN, FOREIGN],
    ],
    ['accepts another cluster at the only URL', STANDBY, poll(1, FOREIGN), [FOREIGN]],
    [
      'accepts another cluster in place of the only member',
      standbyOf(1),
      poll(3, FOREIGN),
      [FOREIGN],
    ],
    ['replaces a source that has no learner', SOURCE, poll(1, FOREIGN), [FOREIGN]],
    ["never replaces the learner's source", PINNED, poll(1, FOREIGN), 'search'],
    [
      "prefers the learner's source to the known one",
      { ...SOURCE, pinnedId: OTHER_ID },
      poll(3, WHOLE, FOREIGN),
      [FOREIGN],
    ],
  ])('%s', (_, expectation, polled, outcome) => {
    expect(decideAfterPoll(expectation, polled)).toEqual(decisionOf(outcome, polled));
  });
});

describe('a search at other URLs', () => {
  test('asks each URL once, and none that the poll has asked', () => {
    expect(otherUrls(poll(2), [4, 2, 3, 4].map(peerUrl))).toEqual([4, 3].map(peerUrl));
  });

  test.each<[string, Expectation, Poll, ClusterView[], boolean, Outcome]>([
    ['accepts only the known cluster', STANDBY, poll(3), [FOREIGN, WHOLE], false, [WHOLE]],
    ['accepts a short list', STANDBY, poll(3), [ALONE], false, [ALONE]],
    ['accepts nothing if no cluster is known', UNKNOWN, poll(3), [FOREIGN], true, 'ignore'],
    ['locates a standby that responds nowhere', STANDBY, poll(3), [], false, 'locate'],
    [
      'locates a standby after finding another cluster',
      STANDBY,
      poll(3),
      [FOREIGN],
      false,
      'locate',
    ],
    ['does not locate with --standby-peers', STANDBY, poll(3), [], true, 'ignore'],
    ['does not locate if a known URL responded', STANDBY, poll(3, FOREIGN), [], false, 'ignore'],
    ['does not locate a source', SOURCE, poll(3), [], false, 'ignore'],
  ])('%s', (_, expectation, polled, views, hasStandbyPeers, outcome) => {
    const search = { asked: [peerUrl(4), peerUrl(5)], views };
    expect(decideAfterSearch(expectation, polled, search, hasStandbyPeers)).toEqual(
      decisionOf(outcome, search),
    );
  });
});

describe('a standby', () => {
  test.each<[string, Poll, boolean]>([
    ['is detached if a majority lists no virtual member', poll(3, WHOLE, WHOLE), true],
    ['is not detached if only half responds', poll(2, WHOLE), false],
    ['is not detached if one list has a virtual member', poll(3, WHOLE, WHOLE, ATTACHED), false],
    [
      "is not detached with a member at this instance's URL",
      poll(1, view(KNOWN_ID, A, unstarted(8))),
      false,
    ],
    ['is not detached before it is seeded', poll(1, view(KNOWN_ID, unstarted(1))), false],
  ])('%s', (_, polled, expected) => {
    expect(isDetached(polled, [peerUrl(8)])).toBe(expected);
  });
});

describe('merging member lists', () => {
  const named: Member = { ...B, clientUrls: [] };
  const moved: Member = { ...A, peerUrls: [peerUrl(7)] };
  const listing = (...members: Member[]): Poll => poll(1, view(KNOWN_ID, ...members));

  test.each<[string, Poll, Member[], Member[] | undefined]>([
    ['yields nothing without a response', poll(3), [A], undefined],
    ['yields nothing for two clusters', poll(3, WHOLE, FOREIGN), [], undefined],
    ['yields nothing without a server', listing(VIRTUAL), [A], undefined],
    ['keeps a server that any member lists', poll(3, ALONE, WHOLE, ALONE), [], [A, B, C]],
    ['drops a server that no member lists', listing(A), [A, B], [A]],
    ['takes the peer URLs from the last list', poll(2, ALONE, view(KNOWN_ID, moved)), [], [moved]],
    ['omits learners and virtual members', listing(A, { ...B, isLearner: true }, VIRTUAL), [], [A]],
    ['omits a member without a name', listing(A, unstarted(2), VIRTUAL), [], [A]],
    ['keeps a member without a name at a polled URL', listing(unstarted(1)), [], [unstarted(1)]],
    ['keeps a named member beside a virtual one', listing(A, named, VIRTUAL), [], [A, named]],
    ['omits a member that is only named otherwise', listing(A, named), [], [A]],
    ['restores attributes that a snapshot erased', listing(unstarted(1)), [A], [A]],
    ['prefers listed attributes to known ones', listing(A), [{ ...A, name: 'old' }], [A]],
  ])('%s', (_, polled, before, members) => {
    expect(identifyCluster(polled, before)).toEqual(members && { clusterId: KNOWN_ID, members });
  });
});
