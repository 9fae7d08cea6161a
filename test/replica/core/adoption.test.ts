import { expect, test } from 'vitest';
import {
  type AdoptionPlan,
  type AdoptionView,
  neutralMembers,
  nextMembershipStep,
  quorumOf,
} from '../../../src/replica/core/adoption.ts';

const ids = (first: number, length: number) => Array.from({ length }, (_, i) => BigInt(first + i));

/** Every way in which each virtual member can be listed, removed or not yet added. */
function viewsOf({ virtual }: AdoptionPlan, real: readonly bigint[]): AdoptionView[] {
  return virtual.reduce<AdoptionView[]>(
    (views, id) =>
      views.flatMap(({ voters, removed }) => [
        { voters, removed },
        { voters: [...voters, id], removed },
        { voters, removed: [...removed, id] },
      ]),
    [{ voters: real, removed: [] }],
  );
}

test.each([
  [1, 1],
  [1, 2],
  [2, 2],
  [3, 1],
  [3, 2],
  [3, 3],
  [3, 4],
  [5, 5],
])(
  'a release ends from any member list, with %i real members planned and %i listed',
  (planned, listed) => {
    const plan = { real: ids(1, planned), virtual: ids(100, planned + 1) };
    const real = ids(1, listed);
    for (let view of viewsOf(plan, real)) {
      for (
        let step = nextMembershipStep('release', plan, view);
        step;
        step = nextMembershipStep('release', plan, view)
      ) {
        const { id, action } = step;
        const { voters, removed } = view;
        const neutral = neutralMembers(plan, view);
        expect(quorumOf(voters.length) - neutral.length).toBe(quorumOf(listed));
        // etcd accepts the step.
        expect([removed.includes(id), voters.includes(id)]).toEqual([false, action === 'remove']);
        if (action === 'add') view = { removed, voters: [...voters, id] };
        else {
          view = { removed: [...removed, id], voters: voters.filter(each => each !== id) };
          // A process that has not seen the removal yet plays the right members.
          expect(neutralMembers(plan, view)).toEqual(neutral.filter(each => each !== id));
        }
      }
      expect(view.voters).toEqual(real);
    }
  },
);
