import { basename } from 'node:path';
import { inspect } from 'node:util';
import { type SyncerError, toSyncerError } from '../../../src/base/errors/errors.ts';
import type { Context } from '../../../src/config/context.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { ReplicaMode } from '../../../src/replica/replica-mode.ts';
import { Server } from '../../../src/server/server.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { createLogger } from '../edge/unused.ts';
import type { Disk } from '../machine/disk.ts';
import { Host } from '../machine/host.ts';
import { runOn } from '../machine/scheduler.ts';
import type { World } from './world.ts';

export const DATA_DIR = '/data';
const HTTP_PORT = 9100;

/** The fields of switchover.json that the simulation reads. */
interface StoredRecord {
  readonly count: number;
  readonly pending?: { readonly progress: { readonly step: string } };
  readonly failback?: { readonly step: string };
  readonly undo?: {
    readonly undone: number;
    readonly promotion?: object;
    readonly rehearsal?: { readonly startedMs: number };
    readonly pending?: { readonly step: string; readonly isAnnounced?: boolean };
  };
}

const RECORDS = new WeakMap<Buffer, StoredRecord>();

export function recordOn({ entries }: Disk): StoredRecord {
  const file = entries.get(`${DATA_DIR}/switchover.json`);
  return typeof file === 'object' ? parseRecord(file.contents) : { count: 0 };
}

function parseRecord(contents: Buffer): StoredRecord {
  const record = RECORDS.get(contents) ?? JSON.parse(contents.toString());
  RECORDS.set(contents, record);
  return record;
}

/** A host that runs etcd-syncer: the real `Server` and `ReplicaMode`. */
export class Instance extends Host {
  /** --after-promote, for the next start. */
  afterPromote = true;
  /** True while the operator keeps the service stopped. */
  isDisabled = false;
  /** True while the operator manages the pair without this host. */
  isAbsent = false;
  /** Why it last exited, until the operator has acted on that. */
  exitError: SyncerError | undefined;
  readonly #world: World;
  #flags: GivenFlags;
  #server: Server | undefined;
  #isStopping = false;
  /** The name of the write in flight to each path. */
  readonly #writes = new Map<string, string>();

  constructor(world: World, flags: GivenFlags, name: string, address = name) {
    super(world.network, name, address);
    this.#world = world;
    this.#flags = flags;
  }

  get url(): string {
    return `http://${this.address}:${HTTP_PORT}`;
  }

  get learnerUrl(): string {
    return `http://${this.address}:2390`;
  }

  /** undefined while /status would not respond. */
  get status(): Status | undefined {
    return this.isFrozen ? undefined : runOn(this, () => this.#server?.status());
  }

  get isReady(): boolean {
    return !(this.isFrozen || this.#isStopping) && runOn(this, () => !!this.#server?.mode.isReady);
  }

  /** Returns another host with the same address and configuration. */
  clone(): Instance {
    return new Instance(this.#world, this.#flags, `${this.name}-clone`, this.address);
  }

  override start(): void {
    if (this.isDisabled) return;
    super.start();
    this.#world.note('start', this);
    this.after(0, () => void this.#run());
  }

  /** Runs a command in place of the service. Returns `done`, `killed` or its error message. */
  async runCommand(command: (context: Context) => Promise<unknown>): Promise<string> {
    let outcome = 'killed';
    super.start();
    this.after(0, async () => {
      const error = await command(this.#context).then(() => undefined, toSyncerError);
      if (error?.code === 'INTERNAL') throw error;
      outcome = error?.message ?? 'done';
      this.after(0, () => this.crash());
    });
    if (!(await this.#world.until(() => !this.isUp, 200_000))) throw new Error('a command hangs');
    this.#world.note('command ended', this, outcome);
    return outcome;
  }

  /** An empty data directory does not know the members that have replaced those in the options. */
  updateEndpoints(): void {
    const [sourceEndpoints, destEndpoints] = this.#world.clusters.map(({ members }) =>
      members.map(({ clientUrl }) => clientUrl),
    );
    this.#flags = { ...this.#flags, sourceEndpoints, destEndpoints };
  }

  restartOn(disk: Disk): void {
    if (this.isUp) this.crash();
    this.disk = disk;
    this.start();
  }

  /** Like SIGTERM. */
  stop(): void {
    this.#isStopping = true;
    this.after(0, () => this.#server?.stop());
  }

  override crash(): void {
    super.crash();
    this.#server = undefined;
    this.#isStopping = false;
    this.#world.note('down', this);
  }

  override onWrite(moment: 'before' | 'after', path: string, contents: Buffer | undefined): void {
    if (moment === 'before') this.#writes.set(path, this.#nameOfWrite(basename(path), contents));
    this.#world.note(`${moment} ${this.#writes.get(path)}`, this);
  }

  get #context(): Context {
    const flags = {
      mode: 'replica',
      join: true,
      afterPromote: this.afterPromote,
      forwardWrites: true,
      dataDir: DATA_DIR,
      instanceName: this.address,
      listenPeerUrls: this.learnerUrl,
      httpListen: `${this.address}:${HTTP_PORT}`,
      httpTokenFile: '/token',
      ...this.#flags,
    };
    const logger = createLogger();
    return { config: loadConfig(flags, {}), environment: {}, logger };
  }

  async #run(): Promise<void> {
    this.#server = new Server(this.#context, modeContext => new ReplicaMode(modeContext));
    const error = await this.#server.run().then(() => undefined, toSyncerError);
    this.after(0, () => {
      this.#world.note(`exit with ${error?.code ?? 0}`, this, error?.message);
      this.exitError = error;
      this.#world.invariants.exited(this, error, this.#isStopping);
      this.crash();
    });
  }

  override onLog(_level: string, fields: unknown, text: string): void {
    if (text === "could not save the rehearsal's writes") this.#world.invariants.saveSkipped();
    if (!this.#world.isTraced) return;
    this.#world.log(this, `| ${text} ${inspect(fields, { breakLength: Infinity, compact: true })}`);
  }

  /** Names a write by the step that it records, or else by its file. */
  #nameOfWrite(file: string, contents: Buffer | undefined): string {
    if (contents === undefined) return 'a deletion';
    if (file.endsWith('.log')) return 'a log sync';
    if (/\d|\.db$/.test(file)) return 'a snapshot';
    if (file === 'standby.json' && contents.includes('"ended"')) return 'an ended standby.json';
    if (file === 'adoption.json') return `adoption ${JSON.parse(contents.toString()).step}`;
    if (file !== 'switchover.json') return file;
    const { count, pending, failback, undo } = parseRecord(contents);
    const previous = recordOn(this.disk);
    if (undo?.pending?.step === 'seeding' && !undo.pending.isAnnounced) return 'undo announcing';
    if (undo?.promotion) return `undo ${undo.pending?.step ?? 'rehearsing'}`;
    if (undo && previous.undo?.promotion)
      return undo.undone > previous.undo.undone ? 'undo completed' : 'undo rolled-back';
    if (failback !== undefined) return `failback ${failback.step}`;
    if (previous.failback !== undefined)
      return previous.failback.step === 'seeding' ? 'failback completed' : 'failback rolled-back';
    if (pending !== undefined) return `switchover ${pending.progress.step}`;
    return count > previous.count ? 'switchover completed' : 'switchover rolled-back';
  }
}
