import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { within } from '../kit/within.ts';
import { isSyncerKey, type Login, type SourceHistory, StateHash } from './source-history.ts';

const PAUSE_MS = 40;
const CALL_MS = 2_000;
/** Timeout for one read, including the client's retries. */
const READ_MS = 5_000;
const ALL = { key: Buffer.from([0]), range_end: Buffer.from([0]) };

/** The destination's state in one response. */
interface ObservedState {
  readonly revision: number;
  readonly state: string;
}

/** A checkpoint, with the time at which it was first read. */
interface SeenCheckpoint {
  readonly index: number;
  readonly writer: string;
  readonly atMs: number;
}

/** The result of validating everything that a reader saw. */
export interface ReaderVerdict {
  readonly reads: number;
  readonly failed: number;
  /** Reads whose state differed from the previous one. */
  readonly states: number;
  /** Reads that were skipped because the checkpoint marked the destination as partially written. */
  readonly seeding: number;
  /** States that the source never had. */
  readonly impossibleStates: readonly string[];
  /** States that the source had only before a state that was already seen. */
  readonly staleStates: readonly string[];
}

/** Repeatedly reads the whole destination, as an ordinary client would. */
export class Reader {
  readonly #open: () => Etcd3;
  #client: Etcd3;
  readonly #loop: Promise<void>;
  readonly #seen: ObservedState[] = [];
  readonly #checkpoints: SeenCheckpoint[] = [];
  #stopped = false;
  #reads = 0;
  #failed = 0;
  #seeding = 0;

  constructor(endpoints: readonly string[], auth: Login | undefined) {
    this.#open = () =>
      new Etcd3({
        hosts: [...endpoints],
        ...(auth && { auth }),
        defaultCallOptions: () => ({ deadline: Date.now() + CALL_MS }),
      });
    this.#client = this.#open();
    this.#loop = this.#read();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#loop;
    this.#client.close();
  }

  /** Validates the observed states against the source's history. */
  validate(history: SourceHistory): ReaderVerdict {
    const impossibleStates: string[] = [];
    const staleStates: string[] = [];
    let last = 1;
    // Responses can arrive out of order, so sort them by destination revision.
    for (const { revision, state } of this.#seen.toSorted((a, b) => a.revision - b.revision)) {
      const at = history.revisionOf(state, last);
      if (at !== undefined) last = at;
      else if (history.knows(state)) staleStates.push(`destination revision ${revision}`);
      else impossibleStates.push(`destination revision ${revision}`);
    }
    return {
      reads: this.#reads,
      failed: this.#failed,
      states: this.#seen.length,
      seeding: this.#seeding,
      impossibleStates,
      staleStates,
    };
  }

  /** Seconds from `atMs` until another instance wrote its first batch, or undefined if none did. */
  takeoverSecondsAfter(atMs: number): number | undefined {
    const old = this.#checkpoints.findLast(seen => seen.atMs <= atMs)?.writer;
    const others = this.#checkpoints.filter(seen => seen.atMs > atMs && seen.writer !== old);
    // A new active instance's claim does not advance the index, but its first batch does.
    const claimed = others[0]?.index ?? Number.POSITIVE_INFINITY;
    const first = others.find(({ index }) => index > claimed);
    return first === undefined ? undefined : (first.atMs - atMs) / 1_000;
  }

  async #read(): Promise<void> {
    while (!this.#stopped) {
      try {
        const { kvs, header } = await within(READ_MS, this.#client.kv.range(ALL));
        this.#reads += 1;
        const marks = kvs
          .filter(({ key }) => isSyncerKey(key) && !key.includes('/ttls/'))
          .map(({ value }) => value.toString());
        for (const text of marks) this.#noteCheckpoint(JSON.parse(text));
        const isPartial = marks.some(text => /"seeding":|"parts_done":[1-9]/.test(text));
        if (isPartial) this.#seeding += 1;
        else this.#note(Number(header.revision), StateHash.of(kvs).value);
      } catch {
        this.#failed += 1;
        this.#client.close();
        this.#client = this.#open();
      }
      await sleep(PAUSE_MS);
    }
  }

  #note(revision: number, state: string): void {
    if (this.#seen.at(-1)?.state !== state) this.#seen.push({ revision, state });
  }
  /** Ignores the HA records that are stored next to the checkpoint. */
  #noteCheckpoint({
    index,
    writer,
  }: {
    readonly index?: unknown;
    readonly writer?: unknown;
  }): void {
    if (typeof index !== 'number' || typeof writer !== 'string') return;
    const last = this.#checkpoints.at(-1);
    if (last?.index === index && last.writer === writer) return;
    this.#checkpoints.push({ index, writer, atMs: performance.now() });
  }
}
