import type { ByteString } from '../../../base/model/bytes.ts';
import { required } from '../../../base/util/required.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import type { TxnOp } from '../planner/key-op.ts';
import type { ConfirmedState } from './lease-recovery.ts';
import { encodePage, planPages, readPages, type Ttls, ttlPrefix } from './ttl-pages.ts';

const MIN_DELAY_MS = 1_000;
/** Each run reads all leases from the state, so runs become rarer as there are more. */
const DELAY_PER_LEASE_MS = 0.2;

/** Keeps the pages of ttl-pages.ts up to date, shortly after leases have been granted. */
export class TtlRecorder {
  readonly #parts: DestinationParts;
  readonly #commits: GuardedCommits;
  readonly #onDue: () => void;
  #pages: Map<ByteString, Ttls> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isDue = false;

  constructor(parts: DestinationParts, commits: GuardedCommits, onDue: () => void) {
    this.#parts = parts;
    this.#commits = commits;
    this.#onDue = onDue;
  }

  get isDue(): boolean {
    return this.#isDue;
  }

  schedule(): void {
    const { size } = this.#parts.leases;
    if (size === 0) return;
    this.#timer ??= setTimeout(
      () => {
        this.#isDue = true;
        this.#onDue();
      },
      Math.max(MIN_DELAY_MS, size * DELAY_PER_LEASE_MS),
    ).unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  /** No other write may be in flight. */
  async run(state: ConfirmedState): Promise<void> {
    const { client, checkpointKey } = this.#parts;
    const commits = this.#commits;
    this.#isDue = false;
    this.#timer = undefined;
    this.#pages ??= await commits.retry("read the primary's stored TTLs", () =>
      readPages(client, checkpointKey),
    );
    const ttls = new Map(Array.from(state.leases(), ([id, { ttl }]) => [id, ttl]));
    for (const [key, page] of planPages(ttlPrefix(checkpointKey), this.#pages, ttls)) {
      const op: TxnOp =
        page.size === 0
          ? { kind: 'delete', rangeEnd: '' as ByteString }
          : { kind: 'put', value: encodePage(page), lease: 0n };
      await commits.commit(required(commits.checkpoint, 'the checkpoint'), new Map([[key, op]]));
      if (page.size === 0) this.#pages.delete(key);
      else this.#pages.set(key, page);
    }
  }
}
