// @module-tag nightly
// @module-tag drill

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { type Conditions, ON_LOOPBACK, PLAIN_MIRROR, PLAIN_SETTINGS, parseLife } from './life.ts';
import { runLife } from './run.ts';

const PLAIN: Conditions = {
  ...ON_LOOPBACK,
  ...PLAIN_MIRROR,
  ...PLAIN_SETTINGS,
  mode: 'replica',
  setup: 'manual',
  a: 1,
  b: 1,
  instances: 1,
  busy: false,
  auth: false,
  healthChecks: false,
  forwarding: false,
};

/** Lives in which the drill has found a fault, shortened to the steps that matter. */
const LIVES = [
  ['replica mode replaces a learner whose log is lost', 'lose-instance-disk:active recover'],
  [
    'an instance that has never followed stays up after a failover',
    'instances=2 cut:primary:both lose-instance-disk:passive failover:dead recover',
  ],
  [
    'an instance with a new disk finds a standby-only promotion of the reversed direction',
    'setup=adopted instances=2 switchover recover standby-only:once:lost recover',
  ],
  [
    'a failover to a standby that has lost its disk is refused with a reason',
    'setup=adopted lose-standby-disk:0 failover:cut recover',
  ],
  [
    'a data directory from before two switchovers reseeds the standby',
    'setup=adopted back-up swap follow:once swap lose:newer-state follow:once',
  ],
  [
    "a data directory from before a takeover removes the other instance's learner in a failback",
    'setup=adopted instances=2 back-up lose:directory follow:once disaster:service lose:newer-state follow:once',
  ],
  [
    'a data directory from before a failback finds the failover that followed',
    'mode=mirror back-up planned-promotion follow:once disaster:service lose:newer-state follow:once',
  ],
  [
    'an empty data directory asks for the primary of a reversed pair',
    'mode=mirror planned-promotion follow:once interrupted:failover:0 lose:directory follow:once',
  ],
];

test.each(LIVES)('%s', { timeout: 600_000 }, async (_, text) => {
  const { conditions, steps } = parseLife(text);
  const options = { programs: await binariesFor('3.6'), timeoutMs: 120_000, log: () => undefined };
  const result = await runLife({ conditions: { ...PLAIN, ...conditions }, steps }, options);
  expect(result.failure).toBeUndefined();
  expect(result.steps).toEqual(steps);
});
