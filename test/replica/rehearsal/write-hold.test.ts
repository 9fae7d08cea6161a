import { expect, test, vi } from 'vitest';
import { newMarkedId, WriteHold } from '../../../src/replica/requests/write-hold.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('one rejected write blocks a switchover until the operator confirms', async () => {
  useFakeClock();
  let stored: string | undefined;
  const write = async (text: string) => {
    stored = text;
  };
  const share = vi.fn(async () => undefined);
  const holdOf = (id: bigint, confirmed: bigint[] = []) =>
    new WriteHold({
      virtualMembers: [{ id }],
      confirmed: () => confirmed,
      forwardsWrites: true,
      rejected: { read: async () => stored, write },
      share,
      report: error => expect.unreachable(String(error)),
    });
  const mark = newMarkedId();
  const hold = holdOf(mark);
  expect(await hold.readRisk()).toMatchObject({ isBlocker: false });
  hold.noteRejection();
  hold.noteRejection();
  vi.advanceTimersByTime(24 * 3_600_000);
  expect(await hold.readRisk()).toMatchObject({ isBlocker: true });
  expect(await holdOf(mark).readRisk(), 'a later session').toMatchObject({ isBlocker: true });
  expect(await holdOf(mark + 9n).readRisk(), 'a later undo').toMatchObject({ isBlocker: false });
  expect(await holdOf(mark, [mark]).readRisk()).toBeUndefined();
  expect(share).toHaveBeenCalledOnce();
});
