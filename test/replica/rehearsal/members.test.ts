import { expect, test, vi } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import type { PeerPorts } from '../../../src/replica/peer/peer-ports.ts';
import { requireMembers } from '../../../src/replica/rehearsal/members.ts';
import { useFakeClock } from '../../kit/clock.ts';

test.for([
  { name: 'a failover skips a frozen member', delaysMs: [0, 0, 5_000], needsAll: false, count: 2 },
  { name: 'a failover keeps a slower member', delaysMs: [0, 0, 900], needsAll: false, count: 3 },
  { name: 'a failover awaits a majority', delaysMs: [0, 4_000, 4_500], needsAll: false, count: 3 },
  { name: 'an undo awaits every member', delaysMs: [0, 0, 5_000], needsAll: true, count: 3 },
])('$name', async ({ delaysMs, needsAll, count }) => {
  useFakeClock();
  const members = delaysMs.map((_, i) => ({ id: BigInt(i), name: `m${i}` }) as Member);
  const listAt: PeerPorts['listAt'] = ({ id }) =>
    new Promise(resolve => setTimeout(resolve, delaysMs[Number(id)], members));
  const responding = requireMembers({ listAt } as PeerPorts, members, needsAll);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(await responding).toEqual(members.slice(0, count));
});
