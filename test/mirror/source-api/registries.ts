import type { Syncer } from '../../kit/syncer.ts';

/**
 * A source as its own clients see it. Each kind of source implements this to run the contract
 * tests.
 */
export interface Registry extends AsyncDisposable {
  /** The source's flags for `run`. */
  readonly flags: readonly string[];
  /** Does what an operator must do before `run`. */
  prepare(syncer: Syncer): Promise<void>;
  set(key: string, value: string): Promise<void>;
  /** Kills all servers. */
  stop(): Promise<void>;
  start(): Promise<void>;
  /** Copies the servers' data. They must be stopped. */
  backUp(): void;
  /** Replaces the servers' data with the backup. */
  restore(): void;
}
