import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { consentIn } from '../../../src/archive/consent.ts';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import type { Logger } from '../../../src/base/logger.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import type { Identity } from '../../../src/history/archive/format/keys.ts';
import { readArchive } from '../../../src/history/archive/read/archived-timelines.ts';
import { runArchiveJob } from '../../../src/history/archive/ship/archive-jobs.ts';
import type { ShipperOptions, ShipperRole } from '../../../src/history/archive/ship/options.ts';
import { Shipper } from '../../../src/history/archive/ship/shipper.ts';
import type { ArchiveJob, RunJob } from '../../../src/history/record/base-jobs.ts';
import type { LogTap } from '../../../src/history/record/log-tap.ts';
import type { Target } from '../../../src/history/replay/target.ts';
import { Workspace } from '../../../src/history/replay/workspace.ts';
import { restore } from '../../../src/history/restore/restore.ts';
import { CLUSTER_ID, Recording } from '../recording.ts';
import type { MemoryStore } from './memory-store.ts';
import { newFolder } from './store-contract.ts';

const realTimeout = setTimeout;
const STEP_MS = 500;
const NEWEST: Target = { kind: 'revision', at: Number.POSITIVE_INFINITY };
const quiet = { info: () => undefined, warn: () => undefined } as unknown as Logger;

let runningJobs = 0;

const isBusy = (): boolean =>
  runningJobs > 0 || process.getActiveResourcesInfo().some(name => /^(FS|Close)Req/.test(name));

/** Advances the fake clock, but not while files are in use, so that it cannot outrun them. */
export async function runUntil(condition: () => unknown, limitMs = 120_000): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!condition()) {
    if (performance.now() > endMs) throw new Error(`waited in vain for ${condition}`);
    if (!isBusy()) await vi.advanceTimersByTimeAsync(STEP_MS);
    await new Promise(resolve => realTimeout(resolve, 1));
  }
}

export async function runFor(durationMs: number): Promise<void> {
  const endMs = performance.now() + durationMs;
  await runUntil(() => performance.now() >= endMs, 2 * durationMs);
}

async function runToEnd(work: PromiseLike<void>): Promise<void> {
  let hasEnded = false;
  const ending = Promise.resolve(work).finally(() => {
    hasEnded = true;
  });
  await Promise.all([ending, runUntil(() => hasEnded)]);
}

const runJob = (async (job: ArchiveJob) => {
  runningJobs += 1;
  try {
    return await runArchiveJob(job);
  } finally {
    runningJobs -= 1;
  }
}) as RunJob;

/** Its request ID is its revision, as in a watch's entries. */
function putAt(index: number, value: string): Uint8Array {
  const put = new Writer(32).textField(1, `k${index}`).textField(2, value);
  const header = new Writer().uintField(1, index + 1);
  return new Writer(32).bytesField(4, put.take()).bytesField(100, header.take()).take();
}

/** A data directory with a real log and history, and its shipper. It needs the fake clock. */
export class Host {
  readonly recording = new Recording();
  readonly errors: SyncerError[] = [];
  role: ShipperRole = { kind: 'active', primary: CLUSTER_ID, predecessors: [] };
  /** While true, the source confirms twice a second that the log has everything. */
  isConnected = true;
  shipper!: Shipper;
  readonly #store: MemoryStore;
  #running: AsyncDisposable | undefined;
  #stored: { url: string; number: number } | undefined;

  private constructor(store: MemoryStore) {
    this.#store = store;
  }

  /** @param keys how many are written at once */
  static async create(store: MemoryStore, keys: number, clusterId = CLUSTER_ID): Promise<Host> {
    const host = new Host(store);
    host.role = { kind: 'active', primary: clusterId, predecessors: [] };
    await host.recording.open(undefined, clusterId);
    const timer = setInterval(() => host.#contact(), 500);
    onTestFinished(async () => {
      clearInterval(timer);
      await host.stop();
      await host.recording[Symbol.asyncDispose]();
    });
    await host.write(keys);
    await runUntil(() => host.#tap?.awaitsFirstEntry === false && host.#tap.dir);
    return host;
  }

  get status() {
    return this.shipper.status;
  }

  get head() {
    return this.shipper.catalog?.ends.at(-1);
  }

  /** Entry N writes the key kN. */
  async write(count: number, value = 'v'): Promise<void> {
    const first = this.recording.log.lastIndex + 1;
    this.#contact();
    await this.recording.append(Array.from({ length: count }, (_, i) => putAt(first + i, value)));
  }

  start(options: Partial<ShipperOptions> = {}): this {
    const { dataDir } = this.recording;
    this.shipper = new Shipper({
      store: this.#store,
      root: dataDir.timelines,
      spoolDir: dataDir.archiveSpool,
      recipients: [],
      intervalMs: 5_000,
      role: () => this.role,
      consent: consentIn(dataDir),
      stored: {
        load: async () => this.#stored,
        save: async stored => {
          this.#stored = stored;
        },
      },
      history: { downloadBase: async () => undefined, sourceTimeMs: async () => Date.now() },
      runJob,
      logger: quiet,
      errors: { report: error => void this.errors.push(error) },
      ...options,
    });
    this.#running = this.shipper.start();
    return this;
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    if (running !== undefined) await runToEnd(running[Symbol.asyncDispose]());
  }

  /** Waits until the archive has every write, and the status says so. */
  async shipped(): Promise<void> {
    const { lastIndex } = this.recording.log;
    await runUntil(() => this.head?.last === lastIndex && this.status.loss_seconds === 0).catch(
      (cause: unknown) => {
        throw new Error(`not shipped: ${JSON.stringify(this.status)}`, { cause });
      },
    );
  }

  get #tap(): LogTap | undefined {
    return this.recording.tap;
  }

  #contact(): void {
    if (this.isConnected) this.#tap?.onContact(0);
  }
}

/** Returns the number of keys that a restore from the store gives. */
export async function keysIn(
  store: MemoryStore,
  target = NEWEST,
  identities: Identity[] = [],
): Promise<number> {
  using workspace = await Workspace.create({ parent: await newFolder(), historyRoot: undefined });
  const { timelines } = await readArchive(store, { identities, workspace });
  const out = join(workspace.dir, 'restored.db');
  return (await restore(timelines, { target, out, workspace })).keys;
}
