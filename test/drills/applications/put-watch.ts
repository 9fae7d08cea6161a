import type { EtcdCluster } from '../../kit/cluster.ts';
import { LOOPBACK } from '../../kit/machine.ts';
import { Service } from './service.ts';

/** Collects the keys that clients put after a revision. Deletions do not count, since leases expire. */
export class PutWatch extends Service {
  readonly #keys: string[] = [];
  #previousLine = '';

  constructor({ programs, endpoints, ctlFlags }: EtcdCluster, revision: number) {
    const watch = ['watch', '', '--prefix', `--rev=${revision + 1}`];
    super(LOOPBACK, [programs.etcdctl, `--endpoints=${endpoints}`, ...ctlFlags, ...watch]);
  }

  get keys(): readonly string[] {
    if (!this.isRunning) throw new Error(`the watch has ended: ${this.logTail}`);
    return this.#keys;
  }

  protected override onLine(line: string): void {
    if (this.#previousLine === 'PUT' && !line.startsWith('__etcd_syncer__/')) this.#keys.push(line);
    this.#previousLine = line;
  }
}
