import type { Catalog } from '../../history/archive/catalog.ts';
import { isHeadProven } from '../../history/archive/upkeep/damage.ts';

/* Decides when the service proves its archive, and whether a proof stores a base. Pure. */

const DAY_MS = 24 * 3_600_000;
const MIN_PERIOD_MS = 60_000;
/** An entry takes about as long to replay as this much of a base takes to fetch. */
const BYTES_PER_ENTRY = 1_000;
/** Less is replayed within seconds, which is not worth another base. */
const MIN_BACKLOG_BYTES = 1024 ** 3;

/** What a restore of the newest moment has to replay after its base. */
export interface Backlog {
  readonly entries: number;
  readonly bytes: number;
  readonly spanMs: number;
  /** 0 if unknown. */
  readonly databaseBytes: number;
}

/** Retention deletes from base to base, and proofs store those. So a short retention needs more proofs. */
export function proofPeriodMs(retentionMs: number): number {
  return retentionMs === 0 ? DAY_MS : Math.min(DAY_MS, Math.max(MIN_PERIOD_MS, retentionMs));
}

/** Returns the age of the proof in the newest header, or infinity if it is not this timeline's, or in the future. */
export function recordedAgeMs(catalog: Catalog, nowMs: number): number {
  const ageMs = nowMs - (catalog.ends.at(-1)?.proven_ms ?? 0);
  return isHeadProven(catalog) && ageMs >= 0 ? ageMs : Number.POSITIVE_INFINITY;
}

export function isProofDue(ageMs: number, backlog: Backlog, periodMs: number): boolean {
  return ageMs >= periodMs || isSlowToReplay(backlog);
}

/** A proof that closely follows a base, as a timeline's first does, would only store that again. */
export function isBaseWanted(backlog: Backlog, periodMs: number): boolean {
  return backlog.spanMs >= periodMs / 2 || isSlowToReplay(backlog);
}

function isSlowToReplay({ entries, bytes, databaseBytes }: Backlog): boolean {
  return entries * BYTES_PER_ENTRY + bytes >= Math.max(MIN_BACKLOG_BYTES, databaseBytes);
}
