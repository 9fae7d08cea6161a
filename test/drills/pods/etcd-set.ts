import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { clientFlags, tlsFlags } from '../../kit/etcd-pki.ts';
import { until } from '../../kit/until.ts';
import { etcdImage } from './images.ts';
import type { Namespace } from './namespace.ts';
import { gatewayHost } from './release.ts';

const MEMBERS = [0, 1, 2];
const START_MS = 240_000;
const METRICS_PORT = 2381;
const TLS_FILES = { ca: '/tls/ca.crt', cert: '/tls/tls.crt', key: '/tls/tls.key' };

/** Every key that the drill writes has this prefix. */
export const PREFIX = '/app/';

/** An etcd cluster in a StatefulSet, set up as the manual asks of one that runs in Kubernetes. */
export class EtcdSet {
  readonly name: string;
  readonly #namespace: Namespace;
  readonly #programs: EtcdBinaries;
  readonly #scheme: string;
  #etcdctl: readonly string[] = [];

  private constructor(namespace: Namespace, name: string, programs: EtcdBinaries) {
    this.name = name;
    this.#namespace = namespace;
    this.#programs = programs;
    this.#scheme = namespace.hasTls ? 'https' : 'http';
  }

  static async create(
    namespace: Namespace,
    name: string,
    programs: EtcdBinaries,
  ): Promise<EtcdSet> {
    const etcd = new EtcdSet(namespace, name, programs);
    await etcd.#createServices();
    await namespace.cluster.addVolumes(MEMBERS.length);
    await namespace.create('apps/v1', 'StatefulSet', name, { spec: etcd.#statefulSet() });
    await etcd.#untilHealthy();
    return etcd;
  }

  /** One address for all members, which kube-proxy serves. */
  get serviceUrl(): string {
    return `${this.#scheme}://${this.name}-etcd:2379`;
  }

  get memberUrls(): string[] {
    return this.#pods.map(pod => this.#url(pod, 2379));
  }

  etcdctl(...args: readonly string[]): Promise<string> {
    return this.#namespace.cluster.machine.run([...this.#etcdctl, ...args]);
  }

  /** The command with which a member's pod is a client of `host`. */
  etcdctlInPod(host: string): string[] {
    const tls = this.#namespace.hasTls ? clientFlags('', TLS_FILES) : [];
    return ['etcdctl', `--endpoints=${this.#scheme}://${host}:2379`, ...tls];
  }

  /** The value of each key, followed by its revision if that is asked for. */
  async keys({ withRevisions = false } = {}): Promise<Record<string, string>> {
    const { kvs = [] } = JSON.parse(await this.etcdctl('get', '--prefix', PREFIX, '-w', 'json'));
    return Object.fromEntries(
      kvs.map(({ key, value, mod_revision }: Record<'key' | 'value' | 'mod_revision', string>) => [
        atob(key),
        withRevisions ? `${atob(value)} at ${mod_revision}` : atob(value),
      ]),
    );
  }

  /** Removes the members' pods, and with them their addresses and names. The volumes stay. */
  async lose(): Promise<void> {
    await this.#namespace.kubectl('scale', 'statefulset', this.name, '--replicas=0');
    await this.#namespace.kubectl('delete', 'pods', `--selector=etcd=${this.name}`, '--now');
  }

  async bringBack(): Promise<void> {
    const replicas = `--replicas=${MEMBERS.length}`;
    await this.#namespace.kubectl('scale', 'statefulset', this.name, replicas);
    await this.#untilHealthy();
  }

  async #untilHealthy(): Promise<void> {
    await this.#namespace.kubectl('rollout', 'status', 'statefulset', this.name);
    for (const pod of this.#pods) await this.#namespace.untilResolved(pod, this.#host(pod));
    const isHealthy = async (): Promise<boolean> => (await this.keys()) !== undefined;
    await until(isHealthy, `the ${this.name} to have a leader`, START_MS);
  }

  get #pods(): string[] {
    return MEMBERS.map(index => `${this.name}-${index}`);
  }

  #host(pod: string): string {
    return `${pod}.${this.name}.${this.#namespace.name}.svc`;
  }

  #url(pod: string, port: number): string {
    return `${this.#scheme}://${this.#host(pod)}:${port}`;
  }

  async #createServices(): Promise<void> {
    const namespace = this.#namespace;
    const service = `${this.name}-etcd`;
    const spec = {
      selector: { etcd: this.name },
      ports: [{ port: 2379 }],
      publishNotReadyAddresses: true,
    };
    await namespace.create('v1', 'Service', this.name, { spec: { ...spec, clusterIP: 'None' } });
    await namespace.create('v1', 'Service', service, { spec });
    const address = await namespace.kubectl('get', 'service', service, '-o=jsonpath={..clusterIP}');
    const hosts = [...this.#pods.map(pod => this.#host(pod)), gatewayHost(namespace)];
    const tls = await namespace.createTlsSecret(this.name, [...hosts, service, address]);
    this.#etcdctl = [
      this.#programs.etcdctl,
      `--endpoints=${this.#scheme}://${address}:2379`,
      ...tls,
    ];
  }

  #statefulSet(): object {
    const { hasTls } = this.#namespace;
    const labels = { etcd: this.name };
    const probe = { httpGet: { path: '/health?serializable=true', port: METRICS_PORT } };
    const container = {
      name: 'etcd',
      image: etcdImage(this.#programs),
      args: this.#flags(),
      env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
      livenessProbe: { ...probe, timeoutSeconds: 5, failureThreshold: 12 },
      resources: { requests: { cpu: '100m' } },
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
      volumeMounts: [
        { name: 'data', mountPath: '/data' },
        ...(hasTls ? [{ name: 'tls', mountPath: '/tls' }] : []),
      ],
    };
    const pod = {
      containers: [container],
      volumes: hasTls ? [{ name: 'tls', secret: { secretName: this.name } }] : [],
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 1,
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 1000,
        fsGroup: 1000,
        seccompProfile: { type: 'RuntimeDefault' },
      },
    };
    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    return {
      replicas: MEMBERS.length,
      serviceName: this.name,
      podManagementPolicy: 'Parallel',
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    };
  }

  #flags(): string[] {
    const tls = [...tlsFlags('', TLS_FILES), ...tlsFlags('peer-', TLS_FILES)];
    return [
      '--name=$(POD)',
      '--data-dir=/data/etcd',
      `--listen-client-urls=${this.#scheme}://0.0.0.0:2379`,
      `--listen-peer-urls=${this.#scheme}://0.0.0.0:2380`,
      `--listen-metrics-urls=http://0.0.0.0:${METRICS_PORT}`,
      `--advertise-client-urls=${this.#url('$(POD)', 2379)}`,
      `--initial-advertise-peer-urls=${this.#url('$(POD)', 2380)}`,
      `--initial-cluster=${this.#pods.map(pod => `${pod}=${this.#url(pod, 2380)}`)}`,
      ...(this.#namespace.hasTls ? [...tls, '--client-cert-auth', '--peer-client-cert-auth'] : []),
    ];
  }
}
