const HOUR_MS = 3_600_000;

/** Hours east of UTC, for the abbreviations that `date` prints and that have one meaning. */
// biome-ignore format: a table
const ABBREVIATIONS: Readonly<Record<string, number>> = {
  Z: 0, UT: 0, UTC: 0, GMT: 0,
  WET: 0, WEST: 1, CET: 1, CEST: 2, MET: 1, MEST: 2, EET: 2, EEST: 3, MSK: 3,
  WAT: 1, CAT: 2, SAST: 2, EAT: 3,
  IDT: 3, PKT: 5, WIB: 7, WITA: 8, WIT: 9, HKT: 8, SGT: 8, JST: 9, KST: 9,
  AWST: 8, ACST: 9.5, ACDT: 10.5, AEST: 10, AEDT: 11, CHST: 10, NZST: 12, NZDT: 13,
  NST: -3.5, NDT: -2.5, ADT: -3, EST: -5, EDT: -4, MST: -7, MDT: -6, PDT: -7,
  AKST: -9, AKDT: -8, HST: -10, HDT: -9,
};

/** The meanings of the other abbreviations, each under a word of its English name in `Intl`. */
const AMBIGUOUS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  AST: { Atlantic: -4, Arabian: 3 },
  BST: { British: 1, Bangladesh: 6 },
  CDT: { Central: -5, Cuba: -4 },
  CST: { Central: -6, China: 8, Taipei: 8, Taiwan: 8, Cuba: -5 },
  IST: { India: 5.5, Irish: 1, Israel: 2 },
  PST: { Pacific: -8, Philippine: 8 },
  SST: { Samoa: -11, Singapore: 8 },
};

const OFFSET = /^(?:UTC|GMT)?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?$/;

/**
 * Returns the offsets, in milliseconds east of UTC, that a zone can stand for; none if it is
 * unknown. An ambiguous abbreviation has one if it names this machine's zone at that time.
 *
 * @param zone in upper case
 * @param clockMs the time that the zone accompanies, read as if it were UTC
 */
export function offsetsOf(zone: string, clockMs: number): number[] {
  const [, sign, hours, minutes = 0] = OFFSET.exec(zone) ?? [];
  // +130 could be +1:30 or +13:0.
  if (sign !== undefined && !/[+-]\d{3}$/.test(zone))
    return [Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000];
  const fixed = ABBREVIATIONS[zone];
  if (fixed !== undefined) return [fixed * HOUR_MS];
  const meanings = Object.entries(AMBIGUOUS[zone] ?? {}).map(([name, east]) => ({
    name,
    offsetMs: east * HOUR_MS,
  }));
  const own = meanings.find(({ name, offsetMs }) => {
    const timeMs = clockMs - offsetMs;
    return localOffsetAt(timeMs) === offsetMs && localNameAt(timeMs).includes(name);
  });
  return own ? [own.offsetMs] : [...new Set(meanings.map(({ offsetMs }) => offsetMs))];
}

/** Returns this machine's offset when its clock shows `clockMs`. */
export function localOffsetOf(clockMs: number): number {
  return localOffsetAt(clockMs - localOffsetAt(clockMs));
}

export function formatOffset(offsetMs: number): string {
  if (offsetMs === 0) return 'Z';
  return `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
}

function localOffsetAt(timeMs: number): number {
  return new Date(timeMs).getTimezoneOffset() * -60_000;
}

function localNameAt(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString('en-US', { timeZoneName: 'long' });
}
