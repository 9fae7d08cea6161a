import type { SyncerError } from '../../../base/errors/errors.ts';
import type { Connection } from './connection.ts';
import type { EnsemblePath } from './ensemble-path.ts';
import type { History, NodeBatch } from './history.ts';
import type { ObserverEvents } from './observer.ts';

/** Receives everything that an ensemble sends, through either transport. */
export interface EnsembleListener extends ObserverEvents {
  /** The local copy of the tree, which the transport updates before it calls the listener. */
  readonly history: History;
  readonly signal: AbortSignal;
  /** A batch of changed nodes, already in the tree. */
  readonly onBatch: (batch: NodeBatch) => void;
  /**
   * Waits for the destination's checkpoint. After this, no snapshot older than the checkpoint is
   * emitted.
   */
  readonly waitForCheckpoint: () => Promise<void>;
  /** A problem that does not stop replication. */
  readonly onWarning: (warning: SyncerError) => void;
}

/** One accepted connection to a server, which delivers the ensemble's changes. */
export interface Subscription {
  readonly connection: Pick<Connection, 'name' | 'lastReceivedMs' | 'receivedBytes'>;
  readonly path: Pick<EnsemblePath, 'preferred' | 'hasReturned'>;
  /** The epoch of the ensemble's leader. */
  readonly epoch: number;
  /** Calls the listener until the connection ends. */
  follow(): Promise<never>;
  close(): Promise<void>;
}

/** A transport for following an ensemble: as an observer (QuorumPort) or client (ClientPort). */
export interface Port {
  readonly role: 'observer' | 'client';
  /**
   * The interval at which an idle server sends something; undefined = the port polls it every
   * second.
   */
  readonly heartbeatMs: number | undefined;
  /** Connects to a server. Leaves nothing open if it fails. */
  subscribe(listener: EnsembleListener): Promise<Subscription>;
}
