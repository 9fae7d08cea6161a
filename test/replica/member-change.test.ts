import { describe, expect, test } from 'vitest';
import { ConfChangeType, encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { validateMemberChange } from '../../src/replica/core/member-change.ts';

const NEW = 0xffff_ffff_ffff_fff1n;
const { AddNode, RemoveNode, UpdateNode, AddLearnerNode } = ConfChangeType;

function contextOf(id: bigint, fields = {}): string {
  const rest = JSON.stringify({ peerURLs: ['http://10.1.0.4:2380'], name: '', ...fields });
  return `{"id":${id},${rest.slice(1)}`;
}

function change(type: number, nodeId: bigint, context = contextOf(nodeId)) {
  return encodeConfChange({ id: 7n, type, nodeId, context: Buffer.from(context) });
}

const complete = { real: [1n, 2n, 3n], virtual: [11n, 12n, 13n, 14n] };
const lacksOne = { ...complete, real: [1n, 2n] };

describe('a membership change at the standby', () => {
  test('may replace a member by removing it and adding another', () => {
    expect(validateMemberChange(change(RemoveNode, 3n, ''), complete)).toBeUndefined();
    expect(validateMemberChange(change(AddNode, NEW), lacksOne)).toBeUndefined();
  });

  test("may update a member's peer URL", () => {
    expect(validateMemberChange(change(UpdateNode, 3n), complete)).toBeUndefined();
  });

  test.each([
    ['an addition that would end the virtual majority', change(AddNode, NEW), complete, 'replace'],
    ['removing a virtual member', change(RemoveNode, 11n, ''), complete, 'etcd-syncer'],
    ['updating a virtual member', change(UpdateNode, 11n), complete, 'etcd-syncer'],
    [
      'removing the last real member',
      change(RemoveNode, 1n, ''),
      { ...complete, real: [1n] },
      'only',
    ],
    ['adding a learner', change(AddLearnerNode, NEW), lacksOne, 'learner'],
    [
      'adding a learner as if it were a voter',
      change(AddNode, NEW, contextOf(NEW, { isLearner: true })),
      lacksOne,
      'voting',
    ],
    // These would crash the members.
    [
      'a change with two different member IDs',
      change(AddNode, NEW, contextOf(NEW + 1n)),
      lacksOne,
      'inconsistent',
    ],
    ['a change without a member ID', change(AddNode, NEW, '{}'), lacksOne, 'is missing'],
    [
      'a change without a peer URL',
      change(AddNode, NEW, contextOf(NEW, { peerURLs: [] })),
      lacksOne,
      'does not describe a voting member',
    ],
    ['a malformed change', Uint8Array.of(0xff, 0xff), lacksOne, 'cannot be decoded'],
  ])('refused: %s', (_, data, members, reason) => {
    expect(validateMemberChange(data, members)).toContain(reason);
  });
});
