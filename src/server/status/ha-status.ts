/** A replica's roles: a writer writes, a standby follows the writer, a candidate wants to write while nobody does. */
export const ROLES = ['candidate', 'standby', 'writer'] as const;
export type Role = (typeof ROLES)[number];

/** A replica's role, and which replica writes. */
export interface HaStatus {
  readonly role: Role;
  readonly replica: string;
  /** undefined = nobody, as far as is known. */
  readonly writer?: { readonly name: string; readonly url: string };
  /** How often this process began to write. */
  readonly takeovers: number;
  /** Why nobody writes until an operator has decided how to go on: `resync`, or `promote --accept-loss`. */
  readonly halted?: string;
  /** Present while the replica stands by. */
  readonly standby?: StandbyStatus;
  /** How many standbys follow this replica; present while it writes. */
  readonly standbys?: number;
}

/** The status of a standby. */
export interface StandbyStatus {
  /** True when the standby follows the writer and has its state: a takeover goes on from here. */
  readonly warm: boolean;
  /** Last entry in its log, durable. */
  readonly durable: number;
  /** Last entry in its state. */
  readonly confirmed: number;
  /** Committed entries that the writer has and it has not. */
  readonly lag_entries: number;
}
