import { expect, test } from 'vitest';
import { describeDivision, tally, type Vote } from '../../../src/clusters/majority/tally.ts';

/** One letter for each voter: s for same, d for differs, and - for silence. */
function tallyOf(letters: string) {
  const voters = [...letters].map((_, i) => ({ id: BigInt(i + 1), name: `m${i + 1}` }));
  const votes = [...letters].flatMap((letter, i): [bigint, Vote][] =>
    letter === '-' ? [] : [[BigInt(i + 1), letter === 's' ? 'same' : 'differs']],
  );
  return tally(voters, new Map([...votes, [99n, 'differs']]));
}

test.each([
  ['d', 'refuted'],
  ['dss', 'agreed'],
  ['dds', 'refuted'],
  ['dd-', 'refuted'],
  ['d--', 'short'],
  ['s--', 'short'],
  ['ds-', 'split'],
  ['d-', 'short'],
  ['ddss', 'split'],
  ['dd---', 'short'],
  ['', 'short'],
])('the votes "%s" are %s, whatever a server that is no voter says', (letters, outcome) => {
  expect(tallyOf(letters).outcome).toBe(outcome);
});

test.each([
  ['dss', ['m1']],
  ['dds', ['m3']],
  ['ds-', ['m1', 'm2']],
])('the votes "%s" blame %j', (letters, names) => {
  expect(describeDivision(tallyOf(letters)).match(/m\d/g)).toEqual(names);
});
