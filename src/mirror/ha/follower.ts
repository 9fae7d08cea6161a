import type { SyncerError } from '../../base/errors/errors.ts';
import type { StandbyStatus } from '../../server/status/ha-status.ts';
import type { State } from '../../storage/state/state.ts';

/** Keeps a replica up to date while another one writes, so that it can take over with its data, of type `Has`. */
export interface Follower<Has> {
  readonly status: StandbyStatus;
  readonly state: State;
  /** The error that has stopped the follower; undefined = it is running. */
  readonly failure: SyncerError | undefined;
  /** The number of the source's history that the follower's data belongs to. */
  readonly history: number;
  /** True when the follower keeps up with the writer: a takeover would go on from its data. */
  readonly isWarm: boolean;
  /** The writer does not seem to hear the source, or has nothing to follow: it may lack a seat. */
  readonly doubtsWriter: boolean;
  start(): void;
  /** Sets the writer to follow. While nobody leads, the last one is kept: it may have more to send. */
  follow(url: string): void;
  /** True when the follower was warm `agoMs` milliseconds ago or at any time since. */
  wasWarm(agoMs: number): boolean;
  /** Drops what was kept of a former history, now that the destination holds one history completely. */
  compared(): Promise<void>;
  /** Stops following, because there is nothing to follow any more. `stop` is still called later. */
  rest(): Promise<void>;
  /** Stops following and returns the data, which is durable then. The caller must close it. */
  stop(): Promise<Has>;
}
