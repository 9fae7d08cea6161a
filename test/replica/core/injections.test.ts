import { expect, test } from 'vitest';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, MessageType } from '../../../src/etcd/wire/types.ts';
import { HeldRequests } from '../../../src/replica/core/held-requests.ts';
import { TERMS_PER_LEADERSHIP } from '../../../src/replica/core/terms.ts';
import type { LeaderReady } from '../../../src/replica/core/types.ts';
import { Dice } from '../../oracle/dice.ts';
import { ModelStandby } from './model-standby.ts';
import { INJECTED_MARK } from './raft-member.ts';

const MIB = 1024 * 1024;
const QUERY = new Uint8Array(4_000).fill(INJECTED_MARK);

function settled(size: number) {
  const standby = new ModelStandby(size, new Dice(1), true);
  const instance = standby.start({ record: undefined, former: [] });
  expect(standby.settles(instance)).toBe(true);
  standby.runRounds(instance, 20);
  return { standby, instance, leader: instance.leader };
}

test('a flood of requests keeps the record small, and a member that hangs meanwhile recovers', () => {
  const { standby, instance, leader } = settled(3);
  const before = leader.commit;
  for (let round = 0; round < 16; round += 1) {
    for (let i = 0; i < 1_000 && leader.hasRoom; i += 1) instance.take(leader.add([QUERY]));
    expect(leader.hasRoom).toBe(false);
    instance.write();
    for (const id of [1n, 2n]) {
      instance.pump(id, 1);
      for (let i = 0; i < 40; i += 1) standby.deliver(instance, id);
    }
    const stored = instance.directory.record?.places?.spans.flatMap(({ own }) => own) ?? [];
    expect(stored.length * QUERY.length).toBeLessThan(5 * MIB);
  }
  expect((leader.commit - before) * QUERY.length).toBeGreaterThan(10 * MIB);
  standby.write(1);
  expect(standby.settles(instance)).toBe(true);
});

test('omitted padding narrows the gap, and a snapshot within it has the position before it', () => {
  const { standby, instance, leader } = settled(1);
  const [source, position] = [standby.source, leader.lastPosition];
  standby.pad(instance, 10);
  expect(standby.settles(instance)).toBe(true);
  expect(leader.indexes).toEqual({ source: source + 11, standby: position.index + 2 });
  expect(leader.positionOf(source + 5)).toEqual(position);
});

test('a leadership without further terms is renewed at once, and loses no request', () => {
  const { standby, instance, leader } = settled(1);
  const member = standby.member(1n);
  const [before, term] = [leader.lastIndex, leader.term];
  // The model's disk would copy every record. The clock stands still, so no timeout can help.
  const run = ({ record, messages }: LeaderReady): void => {
    if (record !== undefined) run(leader.recorded());
    for (const reply of messages.flatMap(each => member.step(each, standby.now)))
      run(leader.step(reply));
  };
  const step = (): void => {
    leader.setSourceCommit(standby.source);
    run(leader.tick(standby.now));
    instance.pump(1n, 1);
    run({
      record: undefined,
      events: [],
      messages: instance.links.get(1n)?.toMember.splice(0) ?? [],
    });
  };
  const count = TERMS_PER_LEADERSHIP + 10;
  const proposal = message({ type: MessageType.Prop, from: 1n, to: instance.id });
  for (let i = 0; i < count; i += 1) {
    for (const _ of leader.step(proposal).events) run(leader.add([QUERY]));
    step();
  }
  for (let i = 0; i < 10; i += 1) step();
  expect(leader.term).toBeGreaterThan(term);
  expect(leader.commit).toBe(before + count + 1);
}, 120_000);

test('held requests are bounded, copied, passed on once and in order, and expire', () => {
  const held = new HeldRequests<Entry>();
  const data = new Uint8Array(MIB);
  for (let i = 0; i < 100; i += 1)
    held.add({ type: EntryType.Normal, term: 0, index: 0, data: data.fill(i, 0, 1) }, i);
  const marks = (entries: readonly Entry[]) => entries.map(entry => entry.data[0]);
  held.drain(entry => entry.data[0] !== 2);
  expect(marks(held.take(2 * MIB))).toEqual([2, 3]);
  held.dropExpired(7_060);
  expect(marks(held.take())).toEqual([61, 62]);
  expect(held.isEmpty).toBe(true);
});
