import { Disk } from './disk.ts';
import type { Network } from './network.ts';
import type { ScheduledEvent } from './scheduler.ts';
import type { Socket } from './socket.ts';

/** Runs one program at a time: an etcd member, etcd-syncer, or a client. */
export class Host {
  readonly name: string;
  /** The host name in its URLs. */
  readonly address: string;
  readonly network: Network;
  readonly latencyMs: number;
  /** The host whose links it uses. That is another one if several programs share a machine. */
  machine: Host = this;
  /** Until when nothing that it sends reaches each other host. */
  readonly cutUntil = new Map<Host, number>();
  /** By port, or by the path of a Unix socket. */
  readonly listeners = new Map<number | string, (socket: Socket) => void>();
  readonly sockets = new Set<Socket>();
  /** What the running program keeps in memory outside its objects: see edge/process.ts. */
  readonly locals = new Map<unknown, unknown>();
  /** The processes that the running program has started. They end with it. */
  readonly children = new Set<Host>();
  disk = new Disk();
  isUp = false;
  /** Incremented by a crash, which cancels the host's events. */
  incarnation = 0;
  startedMs = 0;
  /** How far the wall clock of the programs on this machine is ahead. */
  clockErrorMs = 0;
  /** The events that have become due while the program is frozen; undefined if it is not. */
  #backlog: ScheduledEvent[] | undefined;

  constructor(network: Network, name: string, address = name) {
    this.network = network;
    this.name = name;
    this.address = address;
    this.latencyMs = 1 + network.dice.roll(4);
    network.hosts.push(this);
  }

  get now(): number {
    return this.network.scheduler.now;
  }

  get isFrozen(): boolean {
    return this.#backlog !== undefined;
  }

  start(): void {
    this.isUp = true;
    this.startedMs = this.now;
  }

  /** Like SIGKILL: no more of the program runs, and the kernel resets its connections. */
  crash(): void {
    for (const child of this.children) child.crash();
    this.isUp = false;
    this.incarnation += 1;
    this.listeners.clear();
    this.locals.clear();
    for (const socket of this.sockets) socket.abandon();
    this.thaw();
  }

  /** Like SIGSTOP: its connections stay open. */
  freeze(): void {
    this.#backlog ??= [];
  }

  thaw(): void {
    if (this.#backlog !== undefined) this.network.scheduler.addFirst(this.#backlog);
    this.#backlog = undefined;
  }

  /** Runs `action` on this host, unless it has crashed by then. */
  after(delayMs: number, action: () => void): ScheduledEvent {
    const event = { host: this, incarnation: this.incarnation, action };
    this.network.scheduler.add(delayMs, event);
    return event;
  }

  /** Repeats `action`, from a random phase, until the host crashes. */
  every(intervalMs: number, action: () => void): void {
    const run = (): void => {
      this.after(intervalMs, run);
      action();
    };
    this.after(1 + this.network.dice.roll(intervalMs), run);
  }

  /** Returns true if an event that is due may run now. */
  admits(event: ScheduledEvent): boolean {
    if ((event.incarnation ?? this.incarnation) !== this.incarnation) return false;
    this.#backlog?.push(event);
    return this.#backlog === undefined;
  }

  /** Called for each line that the program logs. */
  onLog(_level: string, _fields: unknown, _text: string): void {}

  /** Called around each durable change to a file. `contents` is undefined for a deletion. */
  onWrite(_moment: 'before' | 'after', _path: string, _contents: Buffer | undefined): void {}
}
