import type { SyncerError } from '../../base/errors/errors.ts';
import type { Connection } from './connection.ts';
import type { History, Reading } from './history.ts';
import type { ObserverEvents } from './observer.ts';

/** The receiver of all that an ensemble says, at either port. */
export interface Listener extends ObserverEvents {
  readonly history: History;
  readonly signal: AbortSignal;
  /** A reading that is in the tree. */
  readonly onReading: (reading: Reading) => void;
  /** Waits for the destination's checkpoint; no picture is older than that afterwards. */
  readonly meetDestination: () => Promise<void>;
  /** A problem that does not stop replication. */
  readonly onWarning: (warning: SyncerError) => void;
}

/** One connection to a server that has let us in. */
export interface Visit {
  readonly connection: Pick<Connection, 'name' | 'heardMs' | 'received'>;
  /** The epoch of the ensemble's leader. */
  readonly epoch: number;
  /** Tells the listener until the connection ends. */
  follow(): Promise<never>;
  leave(): Promise<void>;
}

/** A way into an ensemble: QuorumPort or ClientPort. */
export interface Port {
  readonly way: 'observer' | 'client';
  /** The interval at which an idle server sends something; undefined = we poll it every second. */
  readonly heartbeatMs: number | undefined;
  /** Nothing stays open after an error. */
  visit(listener: Listener): Promise<Visit>;
}
