/** How far a session has got. */
export interface SessionProgress {
  /** The last source entry that a majority of the standby has. */
  readonly confirmed: () => number;
  /** When the learner last had all of the source's entries, and how many arrived per second. */
  readonly caughtUp: () => { readonly agoMs: number; readonly rate: number } | undefined;
  /** Call this when `acknowledged` may have advanced. */
  readonly onAcknowledged: () => void;
}

/** Holds back a session's entries and files until any other process that needs them has a copy. */
export interface CommitGate {
  /** The last offered entry that may be sent to the standby. */
  readonly acknowledged: number;
  attach(session: SessionProgress): void;
  /** Makes the entries up to `index` available. They must be committed and on disk. */
  offer(index: number): void;
  /**
   * Makes `shareFiles` send the leader's record too. Call this once the session leads or has ended
   * replication. Until then, another process's record may be better.
   */
  includeRecord(): void;
  /**
   * Call this after writing or deleting a shared file (../records/shared-files.ts), and before acting
   * on it. It also waits for the offered entries. Throws DATA_DIR.
   */
  shareFiles(): Promise<void>;
}

/** For a session that no other process follows. */
export const OPEN_GATE: CommitGate = {
  acknowledged: Number.POSITIVE_INFINITY,
  attach: () => undefined,
  offer: () => undefined,
  includeRecord: () => undefined,
  shareFiles: async () => undefined,
};
