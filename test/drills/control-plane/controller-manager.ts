import { setTimeout as sleep } from 'node:timers/promises';
import { Daemon } from './daemon.ts';

const RESTART_DELAY_MS = 1_000;

/**
 * A kube-controller-manager with leader election at its default timeouts. It exits when it cannot renew its lease, and is
 * then restarted, as a kubelet would do.
 */
export class ControllerManager implements AsyncDisposable {
  /** The last log line of each process that has exited by itself. */
  readonly exits: string[] = [];
  readonly #supervisor: Promise<void>;
  #process: Daemon | undefined;
  #isStopped = false;

  constructor(program: string, kubeconfig: string) {
    this.#supervisor = this.#supervise(program, [
      `--kubeconfig=${kubeconfig}`,
      '--secure-port=0',
      '--leader-elect=true',
      '--use-service-account-credentials=true',
      '--controllers=deployment,replicaset,serviceaccount,garbagecollector,namespace',
    ]);
  }

  async #supervise(program: string, args: readonly string[]): Promise<void> {
    while (!this.#isStopped) {
      this.#process = new Daemon(program, args);
      await this.#process.closed;
      if (this.#isStopped) return;
      this.exits.push(this.#process.logTail.trimEnd().split('\n').at(-1) ?? '');
      await sleep(RESTART_DELAY_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#process?.stop('SIGKILL');
    await this.#supervisor;
  }
}
