import type { Option } from './option.ts';
import { isBareNumber, rateLimit } from './values.ts';

/* Recognizes the values that their author may have meant differently than they would be read. Pure. */

export interface Ambiguity {
  /** Continues a sentence that begins with the option's name, and gives each reading's spelling. */
  readonly problem: string;
  /** What the value means in a file that etcd-syncer wrote itself, when it still accepted it. */
  readonly stored: { readonly flag: string; readonly value: string };
}

export function findAmbiguity(option: Option, value: unknown): Ambiguity | undefined {
  if (typeof value !== 'string') return undefined;
  if (option.flag === 'dest-prefix' && value === '') return EMPTY_DEST_PREFIX;
  if (option.schema === rateLimit) return findRateAmbiguity(option, value);
  return findUnitAmbiguity(option, value);
}

/** `etcdctl make-mirror` reads it as unset, but replacing a prefix with nothing strips it. */
const EMPTY_DEST_PREFIX: Ambiguity = {
  problem:
    "is empty: remove it to keep the keys' names, or use --no-dest-prefix to strip the prefix, as this value did up to release 0.6.0",
  stored: { flag: 'no-dest-prefix', value: 'true' },
};

/** A unit such as Mb means bits to some readers, and bytes to others. */
function findRateAmbiguity({ flag }: Option, value: string): Ambiguity | undefined {
  const [, amount] = /^([\d.]+\s*[KMGT]i?)b$/.exec(value) ?? [];
  if (amount === undefined) return undefined;
  return {
    problem: `may mean bytes or bits: write ${amount}B/s or ${amount}bit/s, not "${value}"`,
    stored: { flag, value: `${amount}B/s` },
  };
}

/** etcd reads a bare number as hours in its retention flag, and as milliseconds in its timeouts. */
function findUnitAmbiguity(option: Option, value: string): Ambiguity | undefined {
  const { min = 0, max = Number.POSITIVE_INFINITY, unit } = option.plausibleSeconds ?? {};
  const amount = isBareNumber(value) ? Number(value) : 0;
  if (!amount || (min <= amount && amount <= max)) return undefined;
  return {
    problem: `needs a unit: write ${value}${amount < min ? unit : 'ms'} or ${value}s, not "${value}"`,
    stored: { flag: option.flag, value: `${value}s` },
  };
}
