import { Dice } from '../../oracle/dice.ts';

/* The pair that a seed gets. It is drawn before anything runs, so no change to `src/` alters it. */

export const MODES = ['mirror', 'replica'] as const;
export type Mode = (typeof MODES)[number];

export const DATA_DIR = '/data';

/** Applications keep their keys under this prefix. */
export const APP_PREFIX = 'app/';

/** A copier's source has its keys under this one. */
export const COPIED_PREFIX = `${APP_PREFIX}copied/`;

export const ARCHIVE_URL = 's3://backups/prod';

const AUTH_SHARE = 0.35;
/** As a fraction of 2^32. It spreads consecutive seeds. */
const GOLDEN_RATIO = 0x9e3779b9;

export interface ArchiveSetup {
  readonly hasStandby: boolean;
  /** --archive-retention. */
  readonly retentionSeconds: number;
  /** True if the bucket refuses deletes. */
  readonly isLocked: boolean;
  /** True if the auditor restores only a few moments of each period, which keeps a script short. */
  readonly isSampled?: boolean;
}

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
  /** When the primary begins to require a login. A shared standby requires its own from the start. */
  readonly auth?: 'from the start' | 'later' | 'shared standby';
  /** True if the administrator keeps changing users and roles at random. */
  readonly hasChangingUsers?: boolean;
  readonly archive?: ArchiveSetup;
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

/** Returns a random schedule's pair. Auth has dice of its own, so its share can change without moving other runs. */
export function randomSetup(seed: number, mode?: Mode): Setup {
  const setup = drawSetup(new Dice(seed), mode);
  const dice = new Dice(Math.imul(seed, GOLDEN_RATIO) >>> 0);
  if (!dice.chance(AUTH_SHARE)) return setup;
  const auth =
    setup.hasPrefix && dice.chance(0.4)
      ? 'shared standby'
      : dice.pick(['from the start', 'from the start', 'later'] as const);
  return { ...setup, auth, hasChangingUsers: true };
}

/** Returns the setup of a schedule with an archive. Unless a mode is wanted, most have no standby. */
export function archiveSetup(seed: number, mode?: Mode): Setup {
  const { auth, ...pair } = randomSetup(seed, mode);
  const dice = new Dice(Math.imul(~seed, GOLDEN_RATIO) >>> 0);
  const hasStandby = dice.chance(0.4) || mode !== undefined;
  const retentionSeconds = dice.pick([40, 40, 30 * 86_400, 0]);
  return {
    ...pair,
    ...(!hasStandby && { mode: 'mirror', source: dice.pick(['raft', 'watch']), instances: 1 }),
    ...(auth && { auth: auth === 'later' ? auth : 'from the start' }),
    hasPrefix: false,
    hasGateways: false,
    copier: undefined,
    archive: { hasStandby, retentionSeconds, isLocked: dice.chance(0.25) },
  };
}
