import { expect, test } from 'vitest';
import { blockRehearsal, blockUndo } from '../../src/cli/promote/frozen-watchers.ts';
import { failoverWith } from '../../src/promotion/options.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import type { UndoPlan } from '../../src/promotion/undo.ts';

const YES = { yes: true, acceptFrozenWatchers: false };
const ACCEPTED = { acceptFrozenWatchers: true };
const ADVICE = expect.stringContaining('add --accept-frozen-watchers');

test.each([
  ['watchers that stay open', 'standby-watchers', true, YES, false],
  ['watchers whose freezing is accepted', 'standby-watchers', true, ACCEPTED, true],
  ['watchers that are cancelled', 'standby-watchers', false, YES, true],
  ['no watchers', 'detail', true, YES, true],
])('the start of a rehearsal with %s', (_, kind, skip_compaction, flags, ready) => {
  const plan = { ready: true, hindrances: [], warnings: [{ kind }] } as unknown as PromotionStatus;
  expect(blockRehearsal(plan, failoverWith({ skip_compaction }), flags)).toMatchObject({
    ready,
    hindrances: ready ? [] : [{ text: ADVICE }],
  });
});

test('an undo that would leave watchers open needs more than --yes', () => {
  const plan: UndoPlan = {
    rehearsal: true,
    source_cluster_id: 'a',
    standby_cluster_id: 'b',
    blockers: [],
    warnings: [],
  };
  expect(blockUndo(plan, YES).blockers).toEqual([]);
  expect(blockUndo({ ...plan, open_watchers: 2 }, YES).blockers).toEqual([ADVICE]);
  expect(blockUndo({ ...plan, open_watchers: 2 }, ACCEPTED).blockers).toEqual([]);
});
