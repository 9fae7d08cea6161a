/*
 * A life is what happens to one pair: its conditions, and a list of steps. It prints as one line:
 *
 *   mode=replica a=3 b=1 ... switchover@fencing cut:primary:both failover:cut recover
 */

/** The values of each condition. A repeated value is drawn more often. */
export const CONDITIONS = {
  mode: ['replica', 'replica', 'replica', 'mirror'],
  /**
   * In replica mode: an ordinary cluster and the short form of the options, or a standby that starts
   * with its virtual members, and an option for each URL.
   */
  setup: ['adopted', 'adopted', 'adopted', 'manual'],
  /** The initial size of each site. The primary starts at a, and etcd-syncer runs at b. */
  a: [1, 3],
  b: [1, 3],
  instances: [1, 2],
  busy: [false, true],
  auth: [false, false, true],
  healthChecks: [false, false, true],
  forwarding: [false, true],
} as const;

/** Drawn only for a life in mirror mode. */
export const MIRROR_CONDITIONS = {
  source: ['raft', 'raft', 'watch'],
  /** The keys that are replicated. With a prefix, each cluster has another tenant too. */
  scope: ['all', 'prefix', 'renamed'],
  /** With `restart`, the operator swaps the options after each failback, as older releases require. */
  failback: ['in-place', 'in-place', 'in-place', 'restart'],
} as const;

/** For replica mode, and for a replay that does not name them. */
export const PLAIN_MIRROR = { source: 'raft', scope: 'all', failback: 'in-place' } as const;

/** Drawn only for a life with `network=sites`. */
export const SITE_CONDITIONS = {
  tls: [false, true],
  /** Whether URLs have host names. etcd-syncer asks the name server at a first. */
  names: [false, true],
  /** With 2, every process also advertises its public address. */
  paths: [1, 2],
} as const;

/** A seed never chooses the network, because the sites need root. */
export const ON_LOOPBACK = { network: 'loopback', tls: false, names: false, paths: 1 } as const;

/** How the drill itself works. A seed chooses none of these, and a new life has the first values. */
const SETTINGS = {
  /** With `rehearsals`, most operations are rehearsals. For `recovery`, see recovery.ts. */
  mix: ['all', 'rehearsals', 'recovery'],
  /** Whether each step ends with a failover's dry run, which delays the next by seconds. */
  dryRuns: [true, false],
  /** Whether a test can fill the quota, and outwait a mirrored lease. */
  smallLimits: [true, false],
  /** Whether a gateway runs. Its reads and logins keep a pair from ever being quite idle. */
  gateway: [true, false],
} as const;

export const NEW_SETTINGS = {
  mix: 'all',
  dryRuns: true,
  smallLimits: true,
  gateway: true,
} as const;
/** For a replay that does not name them. */
export const PLAIN_SETTINGS = {
  mix: 'all',
  dryRuns: false,
  smallLimits: false,
  gateway: false,
} as const;

const ALL_CONDITIONS = {
  ...SETTINGS,
  ...CONDITIONS,
  ...MIRROR_CONDITIONS,
  network: ['loopback', 'sites'],
  ...SITE_CONDITIONS,
} as const;

export type Conditions = {
  readonly [Name in keyof typeof ALL_CONDITIONS]: (typeof ALL_CONDITIONS)[Name][number];
};

export interface Step {
  /** The name of an action. */
  readonly name: string;
  readonly args: readonly string[];
  /** If set, the next step begins as soon as the operation has reached this phase. */
  readonly phase?: string;
}

export interface Life {
  readonly conditions: Conditions;
  readonly steps: readonly Step[];
}

export function printStep({ name, args, phase }: Step): string {
  return [name, ...args].join(':') + (phase === undefined ? '' : `@${phase}`);
}

export function printLife({ conditions, steps }: Life): string {
  const settings = Object.entries(conditions).map(([name, value]) => `${name}=${value}`);
  return [...settings, ...steps.map(printStep)].join(' ');
}

/** Parses the output of `printLife`, or any part of it. */
export function parseLife(text: string): { conditions: Partial<Conditions>; steps: Step[] } {
  const words = text.match(/\S+/g) ?? [];
  return {
    conditions: Object.fromEntries(words.filter(word => word.includes('=')).map(parseCondition)),
    steps: words.filter(word => !word.includes('=')).map(parseStep),
  };
}

function parseCondition(word: string): [string, unknown] {
  for (const [name, values] of Object.entries(ALL_CONDITIONS)) {
    for (const value of values) if (word === `${name}=${value}`) return [name, value];
  }
  throw new Error(`unknown condition ${word}`);
}

function parseStep(word: string): Step {
  const [call = '', phase] = word.split('@');
  const [name = '', ...args] = call.split(':');
  return { name, args, ...(phase !== undefined && { phase }) };
}
