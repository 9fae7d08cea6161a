import type { Position } from '../../../src/base/model/position.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { Fence } from '../../../src/replica/core/fence.ts';
import { Port, type PortHandlers } from './port.ts';
import type { ModelProcess } from './process.ts';
import type { Cluster } from './world.ts';

const TICK_MS = 5;

/** Drives the real `Fence`, as `Fencer` does. */
export class ModelFencer {
  readonly #process: ModelProcess;
  readonly #cluster: Cluster;
  readonly #id: bigint;
  #port: Port | undefined;
  #fence: { readonly machine: Fence; readonly last: () => Position } | undefined;
  #session: PortHandlers | undefined;
  readonly #held: Message[] = [];
  #onProposal: ((proposal: Message) => void) | undefined;

  constructor(process: ModelProcess, cluster: Cluster, id: bigint) {
    this.#process = process;
    this.#cluster = cluster;
    this.#id = id;
  }

  /** Starts listening on first use. */
  get port(): Port {
    const address = { cluster: this.#cluster, id: this.#id };
    this.#port ??= new Port(this.#process.world, this.#process, address, {
      onMessage: message => this.#receive(message),
      onConnected: member => this.#session?.onConnected?.(member),
      onDisconnected: member => this.#session?.onDisconnected?.(member),
      onRemoved: () => this.#session?.onRemoved?.(),
    });
    return this.#port;
  }

  /** Returns the end of the cluster's log; undefined if the fence failed, or `too-early`. */
  async fence(
    { leader, term, last }: { leader: bigint; term: number; last: () => Position },
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<Position | 'too-early' | undefined> {
    const { network } = this.#process.world;
    const members = this.#cluster.members.map(({ id }) => id);
    const machine = new Fence({ id: this.#id, members, leader, term });
    this.#fence = { machine, last };
    const tick = (): void => this.#send(machine.tick(network.now, last()));
    network.every(TICK_MS, this.#process, () => this.#fence !== undefined, tick);
    tick();
    const isDecided = (): boolean =>
      machine.end !== undefined || machine.isOvertaken || machine.isTooEarly;
    await this.#process.until(isDecided, timeoutMs, signal);
    if (machine.isOvertaken) this.#process.world.note('fence overtaken', this.#process);
    return machine.end ?? (machine.isTooEarly && !machine.isOvertaken ? 'too-early' : undefined);
  }

  lift(): void {
    if (this.#fence !== undefined) this.#send([this.#fence.machine.lift()]);
    this.#fence = undefined;
  }

  attach(session: PortHandlers): void {
    this.#fence = undefined;
    this.#session = session;
    for (const { id } of this.port.connected) session.onConnected?.(id);
  }

  releaseProposals(handle = (proposal: Message) => this.#session?.onMessage(proposal)): void {
    this.#onProposal = handle;
    for (const proposal of this.#held.splice(0)) handle(proposal);
  }

  stop(): void {
    this.#fence = undefined;
    this.#port?.close();
  }

  #receive(message: Message): void {
    if (message.type === MessageType.Prop) {
      if (this.#onProposal === undefined) this.#held.push(message);
      else this.#onProposal(message);
    } else if (this.#fence === undefined) this.#session?.onMessage(message);
    else this.#send(this.#fence.machine.step(message, this.#fence.last()));
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.port.send(message);
  }
}
