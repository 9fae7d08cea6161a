import type { SyncerError } from '../../../src/base/errors/errors.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { StateReader } from '../../../src/base/model/changes.ts';
import type { Position, SourceEntry } from '../../../src/base/model/position.ts';
import { WriteTxn } from '../../../src/base/model/write-txn.ts';
import type { SourceStats } from '../../../src/status/source-stats.ts';
import type {
  SourceConsumer,
  SourceEntries,
  SourceStream,
} from '../../../src/mirror/source-api/stream.ts';
import { EMPTY_STATUS } from '../../../src/server/status/build-status.ts';

export const NOOP_CLUSTER = 0x900bn;

/**
 * A minimal SourceStream without a server. Its entries are `key=value` strings supplied by the
 * test.
 */
export class NoopSource implements SourceStream {
  readonly identity = { kind: 'watch', clusterId: NOOP_CLUSTER } as const;
  readonly contact = { silentMs: 0 };
  readonly incomingSnapshot = undefined;
  readonly entries: SourceEntries;
  readonly #log: SourceEntry[] = [];
  readonly #context: SourceConsumer;
  isStopped = false;
  nextIndex = 1;

  constructor(state: StateReader, context: SourceConsumer) {
    this.#context = context;
    this.entries = {
      read: async (from, to) => this.#log.filter(({ index }) => index >= from && index <= to),
      decide: ({ data }) => {
        const [key = '', value = ''] = Buffer.from(data).toString().split('=');
        const txn = new WriteTxn(state);
        txn.put(utf8ToByteString(key), Buffer.from(value), 0n);
        return { outcome: { kind: 'applied' }, changes: txn.finish() };
      },
    };
  }

  commit(...puts: readonly string[]): void {
    for (const put of puts) {
      this.#log.push({ index: this.nextIndex, term: 0, type: 0, data: Buffer.from(put) });
      this.nextIndex += 1;
    }
    this.#context.onCommitted(this.committed);
    this.#context.onSourceProgress();
  }

  fail(error: SyncerError): void {
    this.#context.onFailed(error);
  }

  get committed(): number {
    return this.#log.at(-1)?.index ?? 0;
  }

  stats(): SourceStats {
    return {
      received: this.committed,
      receivedBytes: 0,
      backlog: { durableIndex: 0, sizeBytes: 0, bytesAfter: () => 0 },
      isBacklogFull: false,
      status: EMPTY_STATUS.source,
      sections: {},
      totals: [],
    };
  }

  get progress(): SourceStream['progress'] {
    return { index: this.committed, isMissing: false, msSinceCaughtUp: 0, rate: 0 };
  }

  holds({ index }: Position): boolean {
    return index <= this.committed;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
  }

  async barrier(): Promise<number> {
    return this.committed;
  }

  async writesAfter(index: number): Promise<number> {
    return this.committed - index;
  }

  async retire(): ReturnType<SourceStream['retire']> {
    return { text: '', missed: 0 };
  }

  async start(): Promise<void> {}
  async verify(): Promise<void> {}
  async confirmed(): Promise<void> {}
}
