import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import type { Identity } from '../../kit/etcd-pki.ts';
import { freePort } from '../../kit/ports.ts';
import { until } from '../../kit/until.ts';
import { Daemon } from './daemon.ts';
import type { ClusterPki } from './pki.ts';

const START_MS = 180_000;
const REQUEST_MS = 30_000;

/** All flags but those for etcd. */
export function apiServerFlags(pki: ClusterPki, port: number): string[] {
  return [
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    // The Endpoints of the `kubernetes` Service cannot hold a loopback address.
    '--endpoint-reconciler-type=none',
    `--secure-port=${port}`,
    `--tls-cert-file=${pki.apiServer.cert}`,
    `--tls-private-key-file=${pki.apiServer.key}`,
    `--client-ca-file=${pki.apiServer.ca}`,
    '--authorization-mode=Node,RBAC',
    '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
    `--service-account-key-file=${pki.serviceAccountKey}`,
    `--service-account-signing-key-file=${pki.serviceAccountKey}`,
    '--service-cluster-ip-range=10.96.0.0/16',
  ];
}

/** A kube-apiserver on loopback, configured as by kubeadm as far as a cluster without nodes allows. */
export class ApiServer implements AsyncDisposable {
  readonly url: string;
  readonly process: Daemon;
  readonly #admin: Identity;

  constructor(url: string, process: Daemon, admin: Identity) {
    this.url = url;
    this.process = process;
    this.#admin = admin;
  }

  static async start(
    program: string,
    pki: ClusterPki,
    etcdUrl: string,
    etcdClient: Identity,
  ): Promise<ApiServer> {
    const port = await freePort();
    const process = new Daemon(program, [
      `--etcd-servers=${etcdUrl}`,
      `--etcd-cafile=${etcdClient.ca}`,
      `--etcd-certfile=${etcdClient.cert}`,
      `--etcd-keyfile=${etcdClient.key}`,
      ...apiServerFlags(pki, port),
    ]);
    const server = new ApiServer(`https://127.0.0.1:${port}`, process, pki.admin);
    try {
      await server.ready();
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
    return server;
  }

  async ready(): Promise<void> {
    const isSettled = async () =>
      !this.process.isRunning || (await this.send('GET', '/readyz')) === 'ok';
    await until(isSettled, 'the API server to be ready', START_MS);
    if (!this.process.isRunning) throw new Error(`kube-apiserver exited:\n${this.process.logTail}`);
  }

  async get<T>(path: string): Promise<T> {
    return JSON.parse(await this.send('GET', path)) as T;
  }

  /** Sends a request as the administrator, bypassing the load balancer. Throws unless the status is 2xx. */
  async send(
    method: 'GET' | 'POST' | 'PATCH' | 'DELETE',
    path: string,
    body?: object,
  ): Promise<string> {
    const { ca, cert, key } = this.#admin;
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const options = {
      method,
      headers: { 'content-type': type },
      ca: readFileSync(ca),
      cert: readFileSync(cert),
      key: readFileSync(key),
      agent: false,
      signal: AbortSignal.timeout(REQUEST_MS),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(this.url + path, options, resolve)
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    const answer = await text(response);
    const { statusCode = 0 } = response;
    if (statusCode >= 300) throw new Error(`${method} ${path}: ${statusCode} ${answer}`);
    return answer;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process[Symbol.asyncDispose]();
  }
}
