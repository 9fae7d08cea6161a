import type { ErrorCode } from '../base/errors/error-codes.ts';

/** How many keys a promotion can rewrite in the time of a single write, because they are batched. */
export const KEYS_PER_WRITE = 10;

/** In the order in which to restart them. `unknown` stands for clients that could not be examined. */
export type RestartKind =
  | 'certificates'
  | 'proxies'
  | 'watchers'
  | 'revisions'
  | 'writers'
  | 'tokens'
  | 'logins'
  | 'locks'
  | 'registrations'
  | 'discovery'
  | 'unknown';

/** Clients that do not survive a promotion by themselves. The texts have no full stop. */
export interface Restart {
  readonly kind: RestartKind;
  readonly clients: string;
  readonly reason: string;
  /** What would avoid the restart. Absent once it is too late. */
  readonly remedy?: string | undefined;
  readonly code?: ErrorCode;
}

/** Mirror mode: the source's tokens that the standby might not simply reject. */
export interface TokenStatus {
  /** `jwt` means that the clusters' auth revisions differ. */
  readonly kind: 'simple' | 'jwt';
  /** For simple tokens: how far the standby's raft index is below the source's. Absent if unknown. */
  readonly index_gap?: number;
}

/** What decides a mirror's restarts, besides its clients. */
export interface MirrorOutcome {
  /** Whether the standby's revision stays too low, is raised by the promotion, or was above already. */
  readonly revisions: 'low' | 'raised' | 'high';
  readonly tokens: TokenStatus | undefined;
  /** A key that is named like a lock. Unlike a survey, a promotion examines every lease. */
  readonly lockKey?: string | undefined;
}

export function describeRestart({ clients, reason, remedy }: Restart): string {
  return `${clients}: ${reason}.${remedy === undefined ? '' : ` To avoid that, ${remedy}.`}`;
}
