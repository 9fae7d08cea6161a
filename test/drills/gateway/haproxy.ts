import type { Host } from '../../kit/sites/host.ts';
import type { Daemon } from '../control-plane/daemon.ts';
import { HAPROXY, startOn } from './programs.ts';

export const HAPROXY_PORT = 23_791;
/** The members serve /health here, without TLS or a login. */
export const HEALTH_PORT = 2381;

/** The checks have HAProxy's default timing: one every 2 s, and three failures take a member out. */
export function haproxyConfig(members: readonly string[]): string {
  const checks = `check port ${HEALTH_PORT} on-marked-down shutdown-sessions`;
  return `global
  maxconn 2000
listen etcd
  bind :${HAPROXY_PORT}
  mode tcp
  balance roundrobin
  option redispatch 1
  option httpchk GET /health
  timeout connect 1s
  timeout client 1d
  timeout server 1d
${members.map((member, i) => `  server member-${i} ${member} ${checks}\n`).join('')}`;
}

export class HaProxy implements AsyncDisposable {
  readonly #start: () => Daemon;
  #process: Daemon;

  constructor(host: Host, configFile: string) {
    this.#start = () => startOn(host, [HAPROXY ?? 'haproxy', '-db', '-f', configFile]);
    this.#process = this.#start();
  }

  async restart(): Promise<void> {
    await this.#process.stop('SIGTERM');
    this.#process = this.#start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process[Symbol.asyncDispose]();
  }
}
