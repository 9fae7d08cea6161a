import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { killOnExit } from './at-end.ts';
import { cleanEnvironment, type EtcdPrograms } from './cluster.ts';
import { monitorForCrash } from './crashes.ts';
import { freePort } from './ports.ts';
import { until } from './until.ts';

export interface GrpcProxyOptions {
  /** The release that runs the proxy, which may differ from the members' release. */
  readonly programs: EtcdPrograms;
  /** Client URLs of the members behind it. */
  readonly endpoints: readonly string[];
  readonly flags?: readonly string[];
}

/** A real `etcd grpc-proxy` on loopback in front of a cluster. Stopped on disposal. */
export class GrpcProxy {
  readonly url: string;
  readonly #options: GrpcProxyOptions;
  #child: ChildProcess | undefined;
  #stopMonitoring: () => void = () => undefined;
  /** The log output of all runs. */
  output = '';

  private constructor(port: number, options: GrpcProxyOptions) {
    this.url = `http://127.0.0.1:${port}`;
    this.#options = options;
  }

  static async start(options: GrpcProxyOptions): Promise<GrpcProxy> {
    const proxy = new GrpcProxy(await freePort(), options);
    await proxy.start();
    return proxy;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** Resolves when the proxy accepts connections. Its port stays the same across restarts. */
  async start(): Promise<void> {
    const { programs, endpoints, flags = [] } = this.#options;
    const { host } = new URL(this.url);
    const args = [
      'grpc-proxy',
      'start',
      `--endpoints=${endpoints.join(',')}`,
      `--listen-addr=${host}`,
      // Without this flag the proxy dials itself on the default port, and exits if nothing listens
      // there.
      `--advertise-client-url=${host}`,
      ...flags,
    ];
    const child = spawn(programs.etcd, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: cleanEnvironment(),
    });
    killOnExit(child);
    this.#child = child;
    const collect = (chunk: Buffer): void => {
      this.output += chunk.toString('utf8');
    };
    child.stdout?.on('data', collect);
    child.stderr?.on('data', collect);
    this.#stopMonitoring = monitorForCrash(() =>
      child.exitCode === null && child.signalCode === null
        ? undefined
        : `the grpc-proxy has exited (${child.exitCode ?? child.signalCode}):\n${this.output.slice(-2_000)}`,
    );
    await until(() => isListening(this.url), 'the grpc-proxy to listen');
  }

  /** Kills the process and waits for it to exit. */
  async stop(): Promise<void> {
    this.#stopMonitoring();
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

function isListening(url: string): Promise<boolean> {
  const { hostname, port } = new URL(url);
  return new Promise(resolve => {
    const socket = connect(Number(port), hostname, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
