import { SerialQueue as RealQueue } from '../../../src/base/util/serial-queue.ts';
import type { Host } from '../machine/host.ts';
import { currentHost, isSimulating } from '../machine/scheduler.ts';

/** All processes share the loaded modules, but must not share a queue that a module has created. */
export class SerialQueue extends RealQueue {
  readonly #perProcess = isSimulating() ? undefined : new WeakMap<Host, RealQueue[]>();

  override run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#perProcess === undefined) return super.run(work);
    const host = currentHost();
    const queues = this.#perProcess.get(host) ?? [];
    const queue = queues[host.incarnation] ?? new RealQueue();
    queues[host.incarnation] = queue;
    this.#perProcess.set(host, queues);
    return queue.run(work);
  }
}
