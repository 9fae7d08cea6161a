import { describe, expect, test } from 'vitest';
import { ConfChangeType, encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { flawOfChange } from '../../src/replica/core/member-change.ts';

const NEW = 0xffff_ffff_ffff_fff1n;
const { AddNode, RemoveNode, UpdateNode, AddLearnerNode } = ConfChangeType;

function contextOf(id: bigint, fields = {}): string {
  const rest = JSON.stringify({ peerURLs: ['http://10.1.0.4:2380'], name: '', ...fields });
  return `{"id":${id},${rest.slice(1)}`;
}

function change(type: number, nodeId: bigint, context = contextOf(nodeId)) {
  return encodeConfChange({ id: 7n, type, nodeId, context: Buffer.from(context) });
}

const whole = { real: [1n, 2n, 3n], own: [11n, 12n, 13n, 14n] };
const lacksOne = { ...whole, real: [1n, 2n] };

describe('a change of members at the standby', () => {
  test('one is replaced: removed, then added', () => {
    expect(flawOfChange(change(RemoveNode, 3n, ''), whole)).toBeUndefined();
    expect(flawOfChange(change(AddNode, NEW), lacksOne)).toBeUndefined();
  });

  test('one moves to another address', () => {
    expect(flawOfChange(change(UpdateNode, 3n), whole)).toBeUndefined();
  });

  test.each([
    ['one more than ours can be the majority of', change(AddNode, NEW), whole, 'replace'],
    ['one of ours goes', change(RemoveNode, 11n, ''), whole, 'etcd-syncer'],
    ['one of ours moves', change(UpdateNode, 11n), whole, 'etcd-syncer'],
    ['the last one goes', change(RemoveNode, 1n, ''), { ...whole, real: [1n] }, 'only'],
    ['a learner comes', change(AddLearnerNode, NEW), lacksOne, 'learner'],
    [
      'a learner comes as a member',
      change(AddNode, NEW, contextOf(NEW, { isLearner: true })),
      lacksOne,
      'voting',
    ],
    // Members end by these.
    ['it names two members', change(AddNode, NEW, contextOf(NEW + 1n)), lacksOne, 'names no'],
    ['it names none', change(AddNode, NEW, '{}'), lacksOne, 'names no'],
    [
      'it has no address',
      change(AddNode, NEW, contextOf(NEW, { peerURLs: [] })),
      lacksOne,
      'names no',
    ],
    ['it is garbage', Uint8Array.of(0xff, 0xff), lacksOne, 'not understood'],
  ])('refused: %s', (_, data, members, reason) => {
    expect(flawOfChange(data, members)).toContain(reason);
  });
});
