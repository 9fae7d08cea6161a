// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { releasePairs } from '../replication/auth-helpers.ts';
import { runEndToEnd } from './end-to-end.ts';

const SEED = 6_021;
const TRIES = 5;

const pairs = await releasePairs(
  [
    ['3.5.30', '3.5.30'],
    ['3.6.14', '3.5.30'],
  ],
  [
    ['3.4.23', '3.5.30'],
    ['3.5.16', '3.6.14'],
    ['3.7.1', '3.7.1'],
    ['3.5.30', '3.4.23'],
  ],
);

test.each(pairs)(
  'clients see the same data in both clusters after a random load, %s',
  async (_, source, destination) => {
    let result: Awaited<ReturnType<typeof runEndToEnd>>;
    // A load that removes root's password makes the comparison impossible, so try another seed.
    for (let seed = SEED; result === undefined && seed < SEED + TRIES; seed += 1) {
      result = await runEndToEnd({ source, destination, operations: 600, seed, kills: 1 });
    }
    expect(result?.differences).toEqual([]);
    expect(result?.things).toBeGreaterThan(10);
  },
);
