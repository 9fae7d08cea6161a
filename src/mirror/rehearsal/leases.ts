import { setImmediate } from 'node:timers/promises';
import { startRepeating } from '../../base/util/pause.ts';
import type { RehearsalCheckpoint } from '../../checkpoint/types.ts';
import {
  type FindEnded,
  InheritedLeases,
  type RehearsalProof,
} from '../../client-apps/inherited-leases/inherited-leases.ts';
import { pollSource } from '../../client-apps/inherited-leases/poll-source.ts';
import type { InheritedLeasesStatus } from '../../client-apps/inherited-leases/status.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { requestPermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseKeys } from '../../etcd/client/leases.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { readSnapshotLeases } from '../../storage/snapshot/snapshot-leases.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { LeaseEndReader, SourceStream } from '../source-api/stream.ts';
import { LeaseScope } from '../writer/leases/lease-scope.ts';
import { readEvidence } from './evidence.ts';

const DEADLINE_MS = 5_000;

/** Keeps the inherited leases while a pipeline only receives. They are those in its state, which stands still. */
export class RehearsalLeases implements AsyncDisposable {
  readonly #context: Context;
  readonly #pipeline: Pipeline;
  readonly #checkpoint: RehearsalCheckpoint;
  readonly #running: AsyncDisposable;
  #leases: InheritedLeases | undefined;

  constructor(context: Context, pipeline: Pipeline, checkpoint: RehearsalCheckpoint) {
    this.#context = context;
    this.#pipeline = pipeline;
    this.#checkpoint = checkpoint;
    this.#running = startRepeating(signal => this.#run(signal), 0);
  }

  get status(): InheritedLeasesStatus | undefined {
    return this.#leases?.status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#running[Symbol.asyncDispose]();
    this.#leases = undefined;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const pipeline = this.#pipeline;
    const { entries, identity } = pipeline.source;
    const reader = entries.leaseEnds?.();
    let source: EtcdClient | undefined;
    const connectToSource = async (): Promise<EtcdClient> =>
      (source ??= await sourceCluster(this.#context).connect({ clusterId: identity.clusterId }));
    const reading = AbortSignal.any([signal, pipeline.endSignal]);
    this.#leases = new InheritedLeases({
      connect: async () => {
        const client = await destinationCluster(this.#context).connect({ deadlineMs: DEADLINE_MS });
        return { client, [Symbol.dispose]: () => client.close() };
      },
      list: () => this.#list(),
      findEnded: reader
        ? scanBacklog(pipeline, reader, reading)
        : pollSource(connectToSource, async () => await entries.verifyHistory?.()),
      prove: client => this.#prove(client, signal),
      mayRevoke: (client, id) => this.#mayRevoke(client, id),
      isSuspended: () => reading.aborted,
      logger: this.#context.logger,
    });
    await this.#leases.run(signal);
    source?.close();
  }

  get #scope(): LeaseScope {
    return new LeaseScope(this.#pipeline.destination.filter, this.#checkpoint);
  }

  async #list(): Promise<Iterable<bigint> | undefined> {
    const { state, snapshots } = this.#pipeline.storage;
    if (state.confirmed.index > 0)
      return this.#scope.neededLeases(state.confirmedReader).map(([id]) => id);
    // A new data directory has no state until the rehearsal ends.
    const snapshot = snapshots.find();
    return snapshot && (await readSnapshotLeases(snapshot)).keys();
  }

  /** Uses the undo's evidence, since a test may have deleted the checkpoint or put back an old one. */
  async #prove(client: EtcdClient, signal: AbortSignal): Promise<RehearsalProof> {
    const standby = { context: this.#context, client, checkpoint: this.#checkpoint, signal };
    const found = await readEvidence(standby);
    if (found === undefined) return 'over';
    const { permit, objection } = requestPermit(found.evidence);
    if (objection === undefined) return permit;
    return objection.kind === 'primary' ? 'over' : 'unproven';
  }

  async #mayRevoke(client: EtcdClient, id: bigint): Promise<boolean> {
    const scope = this.#scope;
    if (!scope.isShared) return true;
    const keys = await leaseKeys(client, id);
    return keys !== undefined && scope.maySettle(keys, this.#pipeline.storage.state);
  }
}

/** Finds ended leases in the entries and snapshots that wait for the end of a rehearsal. */
function scanBacklog(
  { source, storage }: { readonly source: SourceStream; readonly storage: LocalState },
  reader: LeaseEndReader,
  signal: AbortSignal,
): FindEnded {
  let scanned = storage.state.confirmed.index;
  /** Outlives a scan that fails halfway. */
  const ended: bigint[] = [];
  return async alive => {
    const snapshot = storage.snapshots.find();
    if (snapshot !== undefined && snapshot.position.index > scanned) {
      const present = await readSnapshotLeases(snapshot);
      for (const id of alive) if (!present.has(id)) ended.push(id);
      scanned = snapshot.position.index;
    }
    for (const last = source.committed; scanned < last; await setImmediate()) {
      signal.throwIfAborted();
      const entries = await source.entries.read(scanned + 1, last);
      if (entries.length === 0) break;
      for (const entry of entries) {
        signal.throwIfAborted();
        for (const id of await reader.endedBy(entry)) if (alive.has(id)) ended.push(id);
        scanned = entry.index;
      }
    }
    return ended.splice(0);
  };
}
