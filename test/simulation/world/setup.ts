import type { Dice } from '../../oracle/dice.ts';

/* The pair that a seed gets. It is drawn before anything runs, so no change to `src/` alters it. */

export const MODES = ['mirror', 'replica'] as const;
export type Mode = (typeof MODES)[number];

export const DATA_DIR = '/data';

/** Applications keep their keys under this prefix. */
export const APP_PREFIX = 'app/';

/** A copier's source has its keys under this one. */
export const COPIED_PREFIX = `${APP_PREFIX}copied/`;

export interface Setup {
  readonly mode: Mode;
  readonly source: 'raft' | 'watch';
  readonly sizes: readonly [primary: number, standby: number];
  /** With two, they run under --ha, one at each site. */
  readonly instances: 1 | 2;
  /** True if a mirror replicates only APP_PREFIX. */
  readonly hasPrefix: boolean;
  /** True if --source-endpoints names a single member, as with a load balancer. */
  readonly hasOneEndpoint: boolean;
  /** How many entries a member keeps. A learner that misses more gets a snapshot. */
  readonly logLength: number;
  readonly hasGateways: boolean;
  /** Whether a copier into the pair has a prefix of its own, or shares the applications'. */
  readonly copier: 'exclusive' | 'merged' | undefined;
}

export function drawSetup(dice: Dice, wanted?: Mode): Setup {
  const drawn = dice.pick(MODES);
  const mode = wanted ?? drawn;
  const [isWatch, hasPrefix] = [dice.chance(0.45), dice.chance(0.5)];
  const hasGateways = dice.chance(0.4);
  const copier = dice.pick(['none', 'exclusive', 'exclusive', 'merged', 'merged'] as const);
  return {
    mode,
    source: mode === 'mirror' && isWatch ? 'watch' : 'raft',
    sizes: [dice.pick([1, 3]), dice.pick([1, 1, 3])],
    instances: dice.pick([1, 1, 2] as const),
    hasPrefix: mode === 'mirror' && hasPrefix,
    hasOneEndpoint: dice.chance(0.2),
    logLength: dice.pick([8, 8, 40, Infinity]),
    hasGateways,
    copier: hasGateways && copier !== 'none' ? copier : undefined,
  };
}
