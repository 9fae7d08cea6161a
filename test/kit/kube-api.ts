import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { killOnExit } from './at-end.ts';
import { freePort } from './ports.ts';
import { until } from './until.ts';

const run = promisify(execFile);

/**
 * A Kubernetes API server on loopback. It accepts or rejects objects, but has no nodes to run them
 * on.
 */
export class KubeApi implements AsyncDisposable {
  readonly kubeconfig: string;
  readonly #kubectl: string;
  readonly #dir: string;
  readonly #child: ChildProcess;

  private constructor(kubectl: string, dir: string, kubeconfig: string, child: ChildProcess) {
    this.#kubectl = kubectl;
    this.#dir = dir;
    this.kubeconfig = kubeconfig;
    this.#child = child;
  }

  /** Starts kube-apiserver, backed by the given etcd endpoints. */
  static async start(
    kubectl: string,
    program: string,
    etcd: readonly string[],
    flags: readonly string[] = [],
  ): Promise<KubeApi> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-kube-'));
    const file = (name: string, text: string): string => {
      writeFileSync(join(dir, name), text, { mode: 0o600 });
      return join(dir, name);
    };
    const port = await freePort();
    const token = randomBytes(16).toString('hex');
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = file(
      'accounts.key',
      privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    );
    const log = openSync(join(dir, 'log'), 'a', 0o600);
    const child = spawn(
      program,
      [
        `--etcd-servers=${etcd.join(',')}`,
        '--bind-address=127.0.0.1',
        `--secure-port=${port}`,
        `--cert-dir=${dir}`,
        `--token-auth-file=${file('tokens.csv', `${token},admin,admin,system:masters\n`)}`,
        '--authorization-mode=RBAC',
        '--service-account-issuer=https://kubernetes.default.svc',
        `--service-account-key-file=${key}`,
        `--service-account-signing-key-file=${key}`,
        '--service-cluster-ip-range=10.96.0.0/16',
        '--endpoint-reconciler-type=none',
        ...flags,
      ],
      { stdio: ['ignore', log, log] },
    );
    closeSync(log);
    killOnExit(child);
    const kubeconfig = file(
      'kubeconfig',
      // JSON is YAML.
      JSON.stringify({
        apiVersion: 'v1',
        kind: 'Config',
        'current-context': 'test',
        contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
        clusters: [
          {
            name: 'test',
            cluster: { server: `https://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true },
          },
        ],
        users: [{ name: 'admin', user: { token } }],
      }),
    );
    const api = new KubeApi(kubectl, dir, kubeconfig, child);
    try {
      await until(
        async () => (await api.kubectl(['get', '--raw=/readyz'])) === 'ok',
        'the API server to be ready',
      );
      return api;
    } catch (error) {
      const text = readFileSync(join(dir, 'log'), 'utf8').slice(-2_000);
      await api[Symbol.asyncDispose]();
      throw new Error(`${String(error)}\n${text}`);
    }
  }

  kubectl(args: readonly string[]): Promise<string> {
    return this.run(this.#kubectl, args);
  }

  /**
   * Runs a Kubernetes client against this server and returns its output. Throws with its error
   * output on failure.
   */
  async run(program: string, args: readonly string[]): Promise<string> {
    const env = { ...process.env, KUBECONFIG: this.kubeconfig };
    return (await run(program, args, { env, maxBuffer: 1 << 24 })).stdout;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      const exited = once(this.#child, 'exit');
      this.#child.kill('SIGKILL');
      await exited;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
