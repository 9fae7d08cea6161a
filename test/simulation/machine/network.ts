import type { Dice } from '../../oracle/dice.ts';
import type { Host } from './host.ts';
import { Scheduler } from './scheduler.ts';

/** The ways in which the sweep fails a request or a file operation. */
export const FAILURES = ['refusal', 'timeout', 'lost-response', 'kill'] as const;
export type Failure = (typeof FAILURES)[number];

/** The hosts, and the links between them. Without faults, each link keeps its order. */
export class Network {
  readonly scheduler = new Scheduler();
  readonly hosts: Host[] = [];
  readonly dice: Dice;
  /** The share of raft messages that are lost, and likewise of those delayed and duplicated. */
  faultRate = 0;
  /** How far all wall clocks have been moved forward, to a later day. No timer notices that. */
  skippedMs = 0;
  /** True if a partition delays data until it ends, instead of breaking the connection. */
  buffersPartitions = false;
  /**
   * The addresses that the rules of `fence` block, each with the local port that the rules answer
   * differently. Only connections without data notice them.
   */
  readonly fenced = new Map<string, number>();
  /** Asked before each request and file operation. */
  failureOf: ((host: Host, call: string, target: string) => Failure | undefined) | undefined;

  constructor(dice: Dice) {
    this.dice = dice;
  }

  /** If several hosts listen at one address, each connection may reach any of them. */
  resolve(address: string, port: number): Host {
    const hosts = this.hosts.filter(host => host.address === address);
    const listening = hosts.length > 1 ? hosts.filter(host => host.listeners.has(port)) : hosts;
    const host = listening.length > 1 ? this.dice.pick(listening) : (listening[0] ?? hosts[0]);
    if (host === undefined) throw new Error(`unknown host ${address}`);
    return host;
  }

  /** Cuts one direction of a link. */
  cut(from: Host, to: Host, durationMs: number): void {
    from.machine.cutUntil.set(
      to.machine,
      this.scheduler.now + Math.max(durationMs, this.cutMs(from, to)),
    );
  }

  partition(some: readonly Host[], others: readonly Host[], durationMs: number): void {
    for (const one of some) {
      for (const other of others.filter(host => !some.includes(host))) {
        this.cut(one, other, durationMs);
        this.cut(other, one, durationMs);
      }
    }
  }

  /** How much longer a link stays cut. */
  cutMs(from: Host, to: Host): number {
    return Math.max(0, (from.machine.cutUntil.get(to.machine) ?? 0) - this.scheduler.now);
  }

  /** Carries a message between two real members, which need no sockets. */
  transmit(from: Host, to: Host, deliver: () => void): void {
    const cutMs = this.cutMs(from, to);
    if (to.isUp && (cutMs === 0 || this.buffersPartitions))
      to.after(cutMs + from.latencyMs + to.latencyMs, deliver);
  }

  /** Passes on a raft message at `host`: usually at once, but maybe never, late or twice. */
  disturb(host: Host, mayDuplicate: boolean, pass: () => void): void {
    const { dice, faultRate } = this;
    const isFaulty = faultRate > 0 && dice.chance(3 * faultRate);
    const fault = isFaulty ? dice.pick(['loss', 'delay', 'duplicate']) : undefined;
    if (fault === undefined || fault === 'duplicate') pass();
    if (fault === 'delay' || (fault === 'duplicate' && mayDuplicate))
      host.after(dice.roll(dice.pick([20, 200, 2_500])), pass);
  }
}
