import { expect, test } from 'vitest';
import { assessGoal, findLastEnd, parseGoal } from '../../src/cli/switchover/goal.ts';
import type { Status } from '../../src/server/status/status.ts';

/** Replication from `ids[0]` to `ids[1]`. */
function statusWith(
  primary: string | undefined,
  switchover: object = {},
  ids = ['a', 'b'],
): Status {
  const [source, destination] = ids.map(cluster_id => ({ cluster_id }));
  const overview = { primary: { cluster: primary }, source, destination };
  return { overview, switchover: { count: 0, reversed: false, ...switchover } } as Status;
}

const attempt = { from: 'a', to: 'b', to_configured_as: 'destination', step: 'promoting' };

test.each([
  ['a new pair', statusWith('source'), ['source', 'a'], ['destination', 'b']],
  [
    'a reversed pair',
    statusWith('source', { reversed: true }, ['b', 'a']),
    ['destination', 'b'],
    ['source', 'a'],
  ],
  ['a pair that has failed over', statusWith('destination'), ['destination', 'b'], ['source', 'a']],
  ['clusters with one ID', statusWith('source', {}, ['a', 'a']), ['source'], ['destination']],
])('finds the primary of %s', (_, status, primary, standby) => {
  for (const goal of primary) expect(assessGoal(goal, status)).toBe('reached');
  for (const goal of standby) expect(assessGoal(goal, status)).toBe('away');
});

test.each([false, true])('follows only a switchover towards it, counted: %s', reversed => {
  const status = statusWith(undefined, { reversed, attempt });
  for (const goal of ['destination', 'b']) expect(assessGoal(goal, status)).toBe('approaching');
  for (const goal of ['source', 'a'])
    expect(() => assessGoal(goal, status)).toThrow('another switchover is in progress');
});

test('refuses while the primary is unknown, and an ID that does not name one cluster', () => {
  expect(() => assessGoal('source', statusWith(undefined))).toThrow('not known yet');
  expect(() => assessGoal('source', statusWith('source', { pending: true }))).toThrow('changing');
  expect(() => assessGoal('c', statusWith('source'))).toThrow('neither cluster');
  expect(() => assessGoal('a', statusWith('source', {}, ['a', 'a']))).toThrow('both clusters');
});

test('after a restart, only the records say how the last switchover ended', () => {
  const endOf = (switchover: object, cause: string, phase = 'replicating') =>
    findLastEnd({
      ...statusWith('source', { count: 1, ...switchover }),
      phase,
      source: { cluster_id: 'a' },
      primary_record: { cause, cluster_id: 'a' },
    } as Status);
  expect(endOf({}, 'switchover')).toEqual({ outcome: 'completed', from: 'b', to: 'a' });
  expect(endOf({ rolled_back: true }, 'switchover')).toEqual({
    outcome: 'rolled-back',
    from: 'a',
    to: 'b',
  });
  expect(endOf({}, 'promotion')).toBeUndefined();
  expect(endOf({ pending: true }, 'switchover')).toBeUndefined();
  expect(endOf({ rolled_back: true }, 'switchover', 'promoted')).toBeUndefined();
});

test('takes an ID in any spelling, but no role', () => {
  expect(['0x00AB', 'ab'].map(parseGoal)).toEqual(['ab', 'ab']);
  expect(() => parseGoal('standby')).toThrow('source, destination');
});
