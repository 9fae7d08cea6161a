import type { RunContext } from '../../config/context.ts';
import type { ArchivedSource } from '../../server/status/archive-service.ts';
import { secondsOf } from '../../server/status/figures.ts';
import { WatchRecorder } from '../../watch/record/watch-recorder.ts';
import type { Recording } from './recording.ts';

/** Records the primary through its client API. */
export class WatchRecording implements Recording {
  readonly #context: RunContext;
  #recorder: WatchRecorder | undefined;

  constructor(context: RunContext) {
    this.#context = context;
  }

  get clusterId(): bigint | undefined {
    return this.#recorder?.status.clusterId;
  }

  get source(): ArchivedSource {
    const { connected = false, clusterId, revision, silentMs } = this.#recorder?.status ?? {};
    return {
      kind: 'watch',
      connected,
      cluster_id: clusterId?.toString(16),
      revision: revision || undefined,
      silent_seconds: secondsOf(silentMs),
    };
  }

  get isCaughtUp(): boolean {
    const status = this.#recorder?.status;
    return status?.connected === true && status.problem === undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#recorder = new WatchRecorder(this.#context);
    await this.#recorder.run(signal);
  }
}
