import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import { isAddedVirtual } from '../../../src/base/model/virtual-members.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { ConfChangeType, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import {
  classifyMembers,
  isOwnLearner,
  membersOf,
  newAddedVirtual,
  snapshotMembers,
  virtualName,
} from '../../../src/replica/member-lists/standby-cluster.ts';
import {
  decodeMemberChange,
  nextChangeStep,
  surplusVirtualMembers,
  withChange,
} from '../../../src/replica/core/member-change.ts';
import { offeredUrls } from '../../../src/replica/observe/virtual-members.ts';
import { votersIn } from '../../../src/replica/standby-only/members.ts';

const SOURCE = 0xabcn;
const NEW = 0xffff_ffff_ffff_fff1n;
const { AddNode, RemoveNode, UpdateNode, AddLearnerNode } = ConfChangeType;

/**
 * Builds a standby from one letter per member: Running, Down, Unstarted, a Learner in sync, an
 * unstarted learner (l), virtual (v), and an added virtual member that has lost its name (a).
 */
function standbyOf(letters: string) {
  const members = [...letters].map((letter, i): Member => {
    const url = `http://host:${2480 + i}`;
    const hasStarted = 'RDL'.includes(letter);
    return {
      id: letter === 'a' ? newAddedVirtual(SOURCE, url).id : idAt(i),
      name: letter === 'v' ? virtualName(SOURCE, i) : letter.repeat(Number(hasStarted)),
      peerUrls: [url],
      clientUrls: hasStarted ? ['http://host:2379'] : [],
      isLearner: 'Ll'.includes(letter),
    };
  });
  return classifyMembers({ clusterId: 7n, members }, [], SOURCE);
}

const idAt = (position: number): bigint => BigInt(10 * (position + 1));
const isInSync = ({ name }: Member): boolean => name === 'R' || name === 'L';

describe('a proposed membership change', () => {
  function contextOf(id: bigint, fields = {}): string {
    const rest = JSON.stringify({ peerURLs: ['http://10.1.0.4:2380'], name: '', ...fields });
    return `{"id":${id},${rest.slice(1)}`;
  }
  const change = (type: number, context = contextOf(NEW)) =>
    encodeConfChange({ id: 7n, type, nodeId: NEW, context: Buffer.from(context) });

  test.each([
    ['add', change(AddNode)],
    ['add-learner', change(AddLearnerNode, contextOf(NEW, { isLearner: true }))],
    ['remove', change(RemoveNode, '')],
    ['update', change(UpdateNode)],
  ])('is decoded: %s', (kind, data) => {
    expect(decodeMemberChange(data)).toMatchObject({ kind, memberId: NEW });
  });

  test.each([
    ['a learner as a voter', change(AddNode, contextOf(NEW, { isLearner: true })), 'its type'],
    ['a voter as a learner', change(AddLearnerNode), 'its type'],
    ['a promotion', change(AddNode, contextOf(NEW, { isPromote: true })), 'its type'],
    // These would crash the members.
    ['an unknown type', change(9), 'its type'],
    ['two different member IDs', change(AddNode, contextOf(NEW + 1n)), 'inconsistent'],
    ['no member ID', change(AddNode, '{}'), 'is missing'],
    ['no peer URL', change(AddNode, contextOf(NEW, { peerURLs: [] })), 'peer URL'],
    ['malformed bytes', Uint8Array.of(0xff, 0xff), 'cannot be decoded'],
  ])('is refused: %s', (_, data, reason) => {
    expect(decodeMemberChange(data)).toContain(reason);
  });
});

test.each([
  ['Rvv', 'add', 99, 'add-virtual'],
  ['Rvva', 'add', 99, 'apply'],
  ['Rvv', 'add-learner', 99, 'add-virtual'],
  ['RLvva', 'add', 99, 'add-virtual'],
  ['RRvvvv', 'add', 99, 'apply'],
  ['RUvva', 'add', 99, 'wait'],
  ['RRDvvvv', 'add', 99, 'wait'],
  ['RLvva', 'add-learner', 99, 'refuse'],
  ['RLvva', 'promote', 1, 'apply'],
  ['RLvv', 'promote', 1, 'add-virtual'],
  ['Rlvva', 'promote', 1, 'wait'],
  ['RLUvvaa', 'promote', 1, 'wait'],
  ['RLvva', 'promote', 0, 'refuse'],
  ['RUvva', 'remove', 1, 'apply'],
  ['RUvva', 'remove', 0, 'refuse'],
  ['RRvvv', 'remove', 0, 'erase-name'],
  ['RRDvvvv', 'remove', 2, 'apply'],
  ['RRDvvvv', 'remove', 0, 'wait'],
  ['RRUvvvv', 'remove', 0, 'wait'],
  ['Rvv', 'remove', 2, 'refuse'],
  ['RUvva', 'update', 1, 'apply'],
  ['RLvva', 'update', 1, 'refuse'],
  ['Rvv', 'update', 2, 'refuse'],
] as const)('at the standby %s, the step to %s member %i is %s', (letters, kind, at, step) => {
  const change = { kind, memberId: idAt(at), peerUrls: [] };
  expect(nextChangeStep(change, standbyOf(letters), isInSync).kind).toBe(step);
});

test.each([
  ['Rvvv', 'add', 'RvvvU'],
  ['Rvvv', 'add-learner', 'Rvvvl'],
  ['Rvvvl', 'promote', 'RvvvU'],
  ['RvvvU', 'remove', 'Rvvv'],
] as const)('a snapshot of %s with an unconfirmed %s lists %s', (before, kind, after) => {
  const change = { kind, memberId: idAt(4), peerUrls: ['http://host:2484'] };
  const expected = new Set(membersOf(standbyOf(after)));
  for (const known of [before, after])
    expect(new Set(withChange(membersOf(standbyOf(known)), change))).toEqual(expected);
});

test('a peer URL that is in use adds no virtual member', () => {
  const change = { kind: 'add', memberId: NEW, peerUrls: ['http://host:2480'] } as const;
  expect(nextChangeStep(change, standbyOf('Rvv'), isInSync).kind).toBe('conflict');
});

test.each([
  ['RRvvvv', 0],
  ['Rvvvv', 2],
  ['Rvva', 1],
  ['Rlvva', 0],
])('after a removal, the standby %s loses %i virtual members', (letters, count) => {
  const standby = standbyOf(letters);
  const removable = standby.virtual.slice(1).reverse();
  expect(surplusVirtualMembers(standby, removable, isAddedVirtual)).toEqual(
    removable.slice(0, count),
  );
});

test.each([
  ['RUvva', 1],
  ['Rlvva', 1],
  ['RDvva', 2],
  ['RRUvvaa', 3],
])('the standby %s has %i voters, with or without an instance', (letters, count) => {
  const standby = standbyOf(letters);
  const { real, virtual } = votersIn([membersOf(standby)]);
  expect(standby.real).toHaveLength(count);
  expect(real).toEqual(standby.real);
  expect(new Set(virtual)).toEqual(new Set(standby.virtual));
  expect(membersOf(standby).filter(isOwnLearner)).toEqual([]);
});

test('an added virtual member has the same name in every snapshot', () => {
  const standby = standbyOf('Rvv');
  const added = newAddedVirtual(SOURCE, 'http://host:2490');
  const grown = { ...standby, virtual: [...standby.virtual, { ...added, name: '' }] } as const;
  expect(snapshotMembers(grown, SOURCE)).toContainEqual(added);
});

test('a spare wildcard listener is offered under the host of the listed virtual members', () => {
  const at = (host: string) => [2481, 2482, 2483].map(port => `http://${host}:${port}`);
  const config = loadConfig({ mode: 'replica', standbyListenPeerUrls: at('0.0.0.0').join() }, {});
  expect(offeredUrls(config, standbyOf('Rvv'))).toEqual(at('host'));
});

test('a repeated attempt does not take a new, unstarted member for a virtual one', () => {
  const standby = standbyOf('Rvv');
  const earlier = votersIn([membersOf(standby)]);
  const unnamed = { ...standby.virtual[0], name: '' };
  const added = { ...unnamed, id: NEW };
  expect(votersIn([[...standby.real, added]], earlier).virtual).toEqual([]);
  expect(votersIn([[...standby.real, unnamed]], earlier).virtual).toEqual([unnamed]);
});
