/** What a replica is at the moment: it writes, follows who does, or nobody does and it wants to. */
export const ROLES = ['candidate', 'standby', 'writer'] as const;
export type Role = (typeof ROLES)[number];

/** What a replica is, and who writes. */
export interface HaStatus {
  readonly role: Role;
  readonly replica: string;
  /** undefined = nobody, as far as is known. */
  readonly writer?: { readonly name: string; readonly url: string };
  /** How often this process began to write. */
  readonly takeovers: number;
  /** Why nobody writes until an operator has decided how to go on: `resync`, or `promote --accept-loss`. */
  readonly halted?: string;
  /** While it stands by. */
  readonly standby?: StandbyStatus;
  /** Standbys that follow it, while it writes. */
  readonly standbys?: number;
}

/** What a standby shows. */
export interface StandbyStatus {
  /** It follows the writer and has its state: a takeover goes on from here. */
  readonly warm: boolean;
  /** Last entry in its log, durable. */
  readonly durable: number;
  /** Last entry in its state. */
  readonly confirmed: number;
  /** Committed entries that the writer has and it has not. */
  readonly lag_entries: number;
}
