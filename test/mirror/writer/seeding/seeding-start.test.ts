import { expect, test } from 'vitest';
import { utf8ToByteString as bytes, EMPTY_BYTES } from '../../../../src/base/model/bytes.ts';
import type { SeedingProgress } from '../../../../src/checkpoint/types.ts';
import { chooseSeedingStart } from '../../../../src/mirror/writer/seeding/seeding-start.ts';
import { MemoryState } from '../../../apply/memory-state.ts';

const POSITION = { index: 20, term: 3 };
const REACHED = bytes('m');

/** A state with one key, bound to a lease. */
function leased(id: bigint): MemoryState {
  const state = new MemoryState();
  const record = { createRevision: 2, modRevision: 2, version: 1, lease: id, value: EMPTY_BYTES };
  state.advance([
    { kind: 'lease-grant', id, ttl: 60 },
    { kind: 'put', key: bytes('k'), record, previousLease: 0n },
  ]);
  return state;
}

const known = leased(1n);
const target = { position: POSITION, state: leased(2n) };
const BOTH = new Set([1n, 2n]);

test.each([
  ['the state at the checkpoint', known, BOTH, 'state'],
  ['the destination if that state is unknown', undefined, BOTH, 'destination'],
  ['the destination if a lost lease took its keys with it', known, new Set([2n]), 'destination'],
] as const)('a new seeding compares with %s', (_, before, existingLeases, base) => {
  expect(chooseSeedingStart(undefined, target, before, existingLeases)).toEqual({
    progress: { ...POSITION, reached: '', base },
    before: base === 'state' ? known : undefined,
    // A lost lease does not affect users and roles.
    authBefore: before?.auth,
  });
});

test.each(['state', 'destination'] as const)(
  'resumes a seeding that compared with the %s',
  base => {
    const begun: SeedingProgress = { ...POSITION, reached: REACHED, base };
    const before = base === 'state' ? known : undefined;
    const authBefore = before?.auth;
    // Leases of the state at the checkpoint may be gone by now. Only the snapshot's leases matter.
    const existingLeases = new Set([2n]);
    expect(chooseSeedingStart(begun, target, known, existingLeases)).toEqual({
      progress: begun,
      before,
      authBefore,
    });
  },
);

test.each([
  ['a lease of the snapshot was lost', POSITION, new Set([1n]), known.auth],
  ['the interrupted seeding was for another index', { index: 19, term: 3 }, BOTH, undefined],
  ['the interrupted seeding was for another term', { index: 20, term: 2 }, BOTH, undefined],
])('restarts with a full comparison when %s', (_, position, existingLeases, authBefore) => {
  const begun: SeedingProgress = { ...position, reached: REACHED, base: 'state' };
  expect(chooseSeedingStart(begun, target, known, existingLeases)).toEqual({
    progress: { ...POSITION, reached: '', base: 'destination' },
    before: undefined,
    authBefore,
  });
});

test.each([undefined, { ...POSITION, reached: REACHED, base: 'state' } as const])(
  'in a doubt, a seeding reads all keys of the destination (interrupted: %o)',
  interrupted => {
    const { progress, before } = chooseSeedingStart(interrupted, target, known, BOTH, true);
    expect([progress, before]).toEqual([
      { ...POSITION, reached: '', base: 'destination' },
      undefined,
    ]);
  },
);
