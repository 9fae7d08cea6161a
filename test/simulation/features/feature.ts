import { type Action, inTurn } from '../world/actions.ts';
import type { Regression } from '../world/regressions.ts';
import type { Setup } from '../world/setup.ts';
import { PAIRS, WITH_ARCHIVES } from '../world/situations.ts';

const SETUPS = {
  ...PAIRS,
  'mirror-ha': { ...PAIRS.mirror, instances: 2 },
  'watch-ha': { ...PAIRS.watch, instances: 2 },
  'replica-ha': { ...PAIRS.replica, instances: 2 },
  ...WITH_ARCHIVES,
} satisfies Record<string, Setup>;
type SetupName = keyof typeof SETUPS;

export const MODES = ['mirror', 'replica'] as const;
export const HA_MODES = ['mirror-ha', 'replica-ha'] as const;
export const ALL = ['mirror', 'watch', 'replica'] as const;

/** The members discard no entries, so a learner never needs a snapshot. */
export const WHOLE_LOG = { logLength: Infinity };

/** Each runs with --regression NAME/SETUP. */
export const FEATURES: Record<string, Regression> = {};

export function feature(
  name: string,
  title: string,
  setups: readonly SetupName[],
  script: readonly Action[],
  changes: Partial<Setup> = {},
): void {
  for (const each of setups) {
    const fullName = `${name}/${each}`;
    if (fullName in FEATURES) throw new Error(`two scripts are named ${fullName}`);
    const setup: Setup = { ...SETUPS[each], ...changes };
    FEATURES[fullName] = {
      title: `${title} (${each})`,
      setup: setup.archive ? { ...setup, archive: { isSampled: true, ...setup.archive } } : setup,
      script: inTurn(...script),
    };
  }
}
