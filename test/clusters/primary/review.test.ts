import { expect, test } from 'vitest';
import { findLoss, planConfirmation } from '../../../src/clusters/primary/confirm.ts';
import { type ClusterView, decidePrimary, unseen } from '../../../src/clusters/primary/decide.ts';
import {
  findProblem,
  isOtherPairsPrimary,
  isReturn,
  planRepair,
  type ServiceFacts,
} from '../../../src/clusters/primary/review.ts';
import { modeFacts } from '../../../src/config/mode-facts.ts';
import { A, at, B, C, follows, names } from './views.ts';

const MIRROR: ServiceFacts = { ...modeFacts({ mode: 'mirror' }), primary: 'source', reversals: 0 };
const REPLICA: ServiceFacts = { ...MIRROR, ...modeFacts({ mode: 'replica' }) };
const promotion = { primary: B, standby: A, term: 0, isRecordedLocally: true };
const PROMOTED: ServiceFacts = { ...REPLICA, primary: 'destination', promotion };
const clusterIds = { source: A, destination: B };

// biome-ignore format: a table
test.each<[string, ServiceFacts, ClusterView, ClusterView, string | undefined]>([
  ['a pair that was never promoted', REPLICA, at(A), unseen(B), undefined],
  ["an earlier release's failover", PROMOTED, unseen(A), at(B), 'b, epoch 1, at the destination'],
  ["an earlier release's switchovers", { ...REPLICA, reversals: 3 }, at(B), unseen(A), 'b, epoch 3, at the source'],
  ['a promoted replica with its old copy', PROMOTED, unseen(A), at(B, names(A, B, 5)), 'b, epoch 6, at the destination'],
  ['a later decision at the source', PROMOTED, at(A, names(A, B, 5)), at(B, names(B, A, 4)), undefined],
  ['an undo that the service has missed', PROMOTED, at(A), at(B, follows(A)), undefined],
  ['a rehearsal that it takes for a promotion', PROMOTED, at(A), at(B, follows(A, 'rehearsing')), undefined],
  ['a mirror that was made a standby by hand', MIRROR, at(A), at(B, follows(A), names(B, A, 5)), 'a, epoch 6, at the destination'],
  ["a copier's promotion that was undone at the other site", { ...MIRROR, highestEpoch: 9 }, unseen(A), at(B, follows(A), names(B, A, 5)), 'a, epoch 6, at the destination'],
  ['a promotion that the service has missed', MIRROR, at(A), at(B, names(B, A, 5)), undefined],
  ['an unrelated cluster at the source', { ...REPLICA, reversals: 2, clusterIds }, at(C), unseen(B), undefined],
  ['an unrelated cluster at the destination', { ...PROMOTED, clusterIds }, unseen(A), at(C), undefined],
  ['the known clusters', { ...PROMOTED, clusterIds }, at(A), at(B), 'b, epoch 1, at the destination'],
  ['an erased cluster', { ...PROMOTED, promotion: { ...promotion, term: 9 } }, at(A), { ...at(B), term: 2 }, undefined],
  ['a released standby', { ...PROMOTED, promotion: { ...promotion, isRecordedLocally: false } }, at(A), at(B), undefined],
  ['a record that was read and is gone', { ...PROMOTED, highestEpoch: 7 }, at(A), at(B), undefined],
  ['a rebuilt standby', { ...REPLICA, reversals: 1, highestEpoch: 7 }, at(B, names(B, A, 7)), unseen(C), 'b, epoch 8, at the source'],
  ['a rebuilt standby of a restored primary', { ...REPLICA, reversals: 3, highestEpoch: 7 }, at(B, names(B, A, 5)), unseen(C), undefined],
  ['a conflict', PROMOTED, at(A, names(A, B, 1)), at(B, names(B, A, 1)), undefined],
])('the repair for %s', (_, service, source, destination, expected) => {
  const plan = planRepair({ source, destination }, service);
  expect(plan && `${plan.record.primary.toString(16)}, epoch ${plan.record.epoch}, at the ${plan.at}`).toBe(expected);
});

test('a repair names the old source, and not the cluster that has taken its address', () => {
  const plan = planRepair({ source: at(C), destination: at(B) }, { ...PROMOTED, clusterIds });
  expect(plan).toMatchObject({ at: 'destination', record: { primary: B, standby: A } });
});

test("a promoted copier leaves the records to its destination's own pair", () => {
  const isLeft = (...records: ReturnType<typeof names>[]): boolean =>
    isOtherPairsPrimary({ source: unseen(C), destination: at(B, ...records) });
  expect(isLeft(names(A, C, 1), names(B, A, 2))).toBe(true);
  expect(isLeft(names(C, B, 1), names(B, A, 2))).toBe(true);
  expect(isLeft(names(B, C, 3), names(B, A, 2))).toBe(false);
  // A restore has changed the promoted cluster's ID.
  expect(isLeft(names(A, C, 1))).toBe(false);
});

test('a record that names the other cluster is a problem, with a remedy', () => {
  const pair = { source: at(A, names(B, A, 1)), destination: unseen(B) };
  expect(findProblem(pair, decidePrimary(pair), REPLICA)).toContain('--confirm-primary=a');
  expect(findProblem(pair, decidePrimary(pair), PROMOTED)).toBeUndefined();
});

test.each([
  ["the source's address has been switched to the promoted cluster", A],
  ['both clusters have the same ID', B],
])('a confirmation opens the closed record if %s', (_, standby) => {
  const view = at(B, names(B, standby, 5, { isOpen: false }));
  expect(planConfirmation({ source: view, destination: view }, B, 1).record).toEqual(
    names(B, standby, 6, { cause: 'confirmation' }),
  );
});

test('a confirmation needs only its own cluster, if that tells the pair', () => {
  const confirm = (destination: ClusterView) => () =>
    planConfirmation({ source: unseen(), destination }, B, 1).record;
  expect(confirm(at(B, names(B, A, 5, { isOpen: false })))()).toEqual(
    names(B, A, 6, { cause: 'confirmation' }),
  );
  expect(confirm(at(B, names(B, A, 5), names(B, C, 5)))).toThrow('--cluster-id');
  expect(confirm(at(B, follows(A)))).toThrow('promote it first');
  expect(confirm(at(C))).toThrow('responds neither');
});

const up = (...facts: Parameters<typeof at>): ClusterView => ({ ...at(...facts), term: 2 });
const RETURN = names(A, B, 6, { cause: 'confirmation' });

// biome-ignore format: a table
test.each<[string, bigint, ClusterView, ClusterView, number, boolean]>([
  ['the old primary', A, up(A), up(B, names(B, A, 5)), 0, true],
  ['the old primary, against a closed record', A, up(A), up(B, names(B, A, 5, { isOpen: false })), 5, true],
  ['the old primary, while the new one is silent', A, up(A, names(A, B, 4)), unseen(B), 5, true],
  ['the promoted cluster, after a return', B, up(A, RETURN), up(B, names(B, A, 5)), 6, true],
  ['the old primary, a second time', A, up(A, RETURN), up(B, names(B, A, 5)), 6, false],
  ['a closed record', B, unseen(A), up(B, names(B, A, 5, { isOpen: false })), 5, false],
  ['one side of a conflict', A, up(A, names(A, B, 5)), up(B, names(B, A, 5)), 5, false],
  ['a primary whose standby is lost', A, up(A, names(A, B, 5)), unseen(B), 5, false],
  ['the same, without any promotion', A, up(A), unseen(B), 0, false],
  ['the primary, after an undo that wrote no record', A, up(A), up(B, follows(A), names(B, A, 5)), 5, false],
  ['a promoted cluster that has lost its record', B, up(A, names(A, B, 4)), up(B), 5, false],
  ['a cluster that was promoted by hand', B, up(A, names(A, B, 4)), up(B, names(A, B, 4)), 4, false],
])('whether writes are lost by confirming %s', (_, id, source, destination, highestEpoch, isLoss) => {
  const pair = { source, destination };
  expect(findLoss(pair, planConfirmation(pair, id, 1), highestEpoch) !== undefined).toBe(isLoss);
});

test('a confirmation from before the promotion is no return to the old primary', () => {
  const source = at(A, RETURN);
  expect(isReturn({ source, destination: unseen(B) }, 6)).toBe(true);
  expect(isReturn({ source, destination: unseen(B) }, 7)).toBe(false);
  expect(isReturn({ source, destination: at(B, RETURN) })).toBe(false);
});
