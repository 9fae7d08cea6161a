import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { RehearsalStatus } from '../../server/status/fields/rehearsal-status.ts';
import { readRehearsal, statusOf } from './record.ts';

const POLL_MS = 2_000;

/** Finds a rehearsal while the source is unreachable, when no pipeline reads the destination. */
export class RehearsalProbe {
  readonly #context: Context;
  readonly #isNeeded: () => boolean;
  #found: RehearsalStatus | undefined;

  constructor(context: Context, isNeeded: () => boolean) {
    this.#context = context;
    this.#isNeeded = isNeeded;
  }

  /** undefined unless one is in progress. */
  get status(): RehearsalStatus | undefined {
    return this.#isNeeded() ? this.#found : undefined;
  }

  start(): AsyncDisposable {
    return startRepeating(signal => this.#poll(signal), 0);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    try {
      // An ordinary start has its pipeline by then.
      await pause(POLL_MS, signal);
      if (!this.#isNeeded()) return;
      using client = await destinationCluster(this.#context).connect();
      for (; this.#isNeeded(); await pause(POLL_MS, signal))
        this.#found = await orAborted(this.#read(client), signal);
      this.#found = undefined;
    } catch (error) {
      this.#context.logger.debug({ reason: errorText(error) }, 'could not check for a rehearsal');
      // It rejects only when the signal is aborted.
      await pause(LOGIN_RETRY_MS, signal).catch(() => undefined);
    }
  }

  async #read(client: EtcdClient): Promise<RehearsalStatus | undefined> {
    const { dataDir, checkpointPrefix } = this.#context.config;
    const sourceId = await dataDir.clusterId();
    const { checkpoints } = await readClusterCheckpoints(client, checkpointPrefix);
    const own = checkpoints.find(({ clusterId }) => clusterId === sourceId);
    if (own?.opening?.kind !== 'rehearsing') return undefined;
    const key = checkpointKey(utf8ToByteString(checkpointPrefix), own.clusterId);
    const record = await readRehearsal(client, key);
    const started_ms = own.opening.atMs;
    return statusOf(record?.started_ms === started_ms ? record : { started_ms });
  }
}
