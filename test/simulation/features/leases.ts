import { inTurn, option, rebuild, rehearsal } from '../world/actions.ts';
import { ALL, feature } from './feature.ts';
import {
  register,
  startAll,
  staysAt,
  stopAll,
  stopPrimary,
  TTL_SECONDS,
  untilStatus,
} from './steps.ts';

/* Leases at a standby. */

const shortLeases = inTurn(option('lease-ttl-floor', `${2 * TTL_SECONDS}s`), stopAll, startAll);

feature(
  'leases-without-primary',
  'leases stay after a restart without the primary',
  ['mirror', 'mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    stopPrimary,
    stopAll,
    async ({ world }) => world.services[0]?.start(),
    staysAt('standby'),
    startAll,
  ],
);
feature(
  'leases-while-halted',
  'a halted instance keeps the leases alive',
  ['mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    rebuild('primary', 'same ID'),
    untilStatus(({ ha }) => ha?.halted !== undefined),
    staysAt('standby'),
  ],
);
feature(
  'leases-through-elections',
  "leases stay while the standby's leaders fail",
  ['mirror'],
  [
    shortLeases,
    register,
    async stage => {
      const { standby } = stage.world;
      standby.leader?.crash();
      await inTurn(staysAt('standby'), startAll)(stage);
      const frozen = standby.leader;
      frozen?.freeze();
      await staysAt('standby')(stage);
      frozen?.thaw();
    },
  ],
  { sizes: [1, 3] },
);
feature('leases-in-rehearsal', 'a rebuilt primary ends no lease of a rehearsal', ALL, [
  shortLeases,
  register,
  rehearsal,
  staysAt('standby'),
  rebuild('primary', 'same ID'),
  staysAt('standby'),
]);
