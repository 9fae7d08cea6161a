import { until } from '../kit/until.ts';
import { refusalOf } from './client.ts';
import type { Dice } from './dice.ts';
import type { OracleLoad } from './load.ts';

/** Returns the leader according to this member, and the last entry that it has applied. */
export async function leaderOf(
  load: OracleLoad,
  member: number,
): Promise<{ readonly leader: bigint; readonly applied: number }> {
  const status = await load.callAsRoot(member, 'status (not in the log)', 'Maintenance/Status', {});
  return { leader: BigInt(String(status.leader)), applied: Number(status.raftIndex) };
}

/** Transfers leadership to another voter. Returns false if the cluster cannot do so right now. */
export async function moveLeader(
  load: OracleLoad,
  ids: readonly bigint[],
  dice: Dice,
): Promise<boolean> {
  const { leader } = await leaderOf(load, 0);
  const target = dice.pick(ids.filter(id => id !== leader));
  try {
    const request = { targetID: target.toString() };
    const method = 'Maintenance/MoveLeader';
    await load.callAsRoot(ids.indexOf(leader), 'move leader (not in the log)', method, request);
    return true;
  } catch (error) {
    if (/timed out|not leader|leader changed|no leader/.test(refusalOf(error))) return false;
    throw error;
  }
}

/** Waits until a restarted member responds and knows a leader. */
export async function untilRestarted(load: OracleLoad, member: number): Promise<void> {
  await until(async () => {
    try {
      return (await leaderOf(load, member)).leader !== 0n;
    } catch (error) {
      if (/unavailable|connect|refused|dropped|leader|ECONN/i.test(refusalOf(error))) return false;
      throw error;
    }
  }, 'the restarted member to respond');
}
