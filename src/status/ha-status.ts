import type { SyncerError } from '../base/errors/errors.ts';

/**
 * The roles of an instance under --ha, by their names in /status and the metrics. `writer` is the
 * active instance, a `passive` one follows it, and a `candidate` is trying to become active while
 * no instance is.
 */
export const ROLES = ['candidate', 'passive', 'writer'] as const;
export type Role = (typeof ROLES)[number];

/** The --ha section of /status. `replica` is this instance's name, and `writer` the active instance. */
export interface HaStatus {
  readonly role: Role;
  readonly replica: string;
  /** undefined = no instance is known to be active. */
  readonly writer?: { readonly name: string; readonly url: string };
  /** Replica mode, while no instance is active: one with newer data, which should fail over. */
  readonly preferred?: { readonly name: string; readonly url: string };
  /** How many times this process has become active. */
  readonly takeovers: number;
  /**
   * Why no instance can become active until an operator runs `resync` or `promote --accept-loss`.
   */
  readonly halted?: string;
  /** Mirror mode: present once the election has found the destination promoted. */
  readonly promoted?: true;
  /** Replica mode: present while this passive instance knows that a promotion has begun. */
  readonly promoting?: true;
  /** Present while this instance is passive. */
  readonly passive?: PassiveStatus;
  /** Present while this instance is passive, and could not take over. */
  readonly blocker?: TakeoverBlocker;
  /** The number of passive instances that follow this one. Present while it is active. */
  readonly passive_instances?: number;
}

export interface TakeoverBlocker {
  readonly side: 'source' | 'destination';
  readonly code: string;
  readonly message: string;
}

export function blockerAt(
  side: TakeoverBlocker['side'],
  error: SyncerError | undefined,
): TakeoverBlocker | undefined {
  return error && { side, code: error.code, message: error.message };
}

/** The status of a passive instance. */
export interface PassiveStatus {
  /**
   * True if it follows the active instance and has its state, so that a takeover can continue from
   * there.
   */
  readonly warm: boolean;
  /** The last durable entry in its log. */
  readonly durable: number;
  /** The last entry applied to its state. */
  readonly confirmed: number;
  /** Committed entries that the active instance has and this one lacks. */
  readonly lag_entries: number;
  /** In replica mode: the standby is not known to have the entries that precede this instance's log. */
  readonly lacks_entries?: boolean;
}
