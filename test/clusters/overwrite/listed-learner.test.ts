import { expect, test } from 'vitest';
import { proofFor } from '../../../src/clusters/overwrite/history.ts';
import { continuityOfListed } from '../../../src/clusters/overwrite/listed-learner.ts';
import type { KnownVersions } from '../../../src/storage/data-dir/known-versions.ts';

const LEARNER = 7n;

/** Returns what the data must show, if the learner does not suffice. */
function proofNeeded(versions: KnownVersions | undefined, formerVoters = [1n], voters = [1n]) {
  const members = [...voters, LEARNER].map(id => ({
    id,
    name: '',
    peerUrls: [],
    clientUrls: [],
    isLearner: id === LEARNER,
  }));
  const continuity = continuityOfListed({ learnerId: LEARNER, versions, formerVoters, members });
  return continuity.kind === 'unbroken-membership' ? 'none' : proofFor(continuity);
}

function running(...now: string[]): KnownVersions {
  return { now, eras: [] };
}

test.for(['3.5.25', '3.6.6', '3.7.0', '3.8.0'])('%s removes the learner', release => {
  expect(proofNeeded(running(release))).toBe('none');
});

test.for(['3.4.45', '3.5.24', '3.6.5', '3.7.0-alpha.0', ''])('"%s" may keep it', release => {
  expect(proofNeeded(running('3.6.6', release))).toBe('no-vanished-key');
});

test('an unknown release may keep it', () => {
  expect(proofNeeded(undefined)).toBe('no-vanished-key');
  expect(proofNeeded(running())).toBe('no-vanished-key');
});

test('the source may have been forced before an upgrade', () => {
  expect(proofNeeded({ now: ['3.5.30'], eras: [{ versions: ['3.5.16'] }] })).toBe(
    'no-vanished-key',
  );
});

test.each([
  ['two voters remain', [1n, 2n, 3n], [1n, 2n, 4n], 'none'],
  ['one voter remains', [1n, 2n, 3n], [1n], 'last-write'],
  ['the others were added again', [1n, 2n, 3n], [1n, 4n, 5n], 'last-write'],
  ['the former voters are unknown', [], [1n, 2n, 3n], 'no-vanished-key'],
])('with a release that keeps it, %s', (_, formerVoters, voters, proof) => {
  expect(proofNeeded(running('3.5.16'), formerVoters, voters)).toBe(proof);
});
