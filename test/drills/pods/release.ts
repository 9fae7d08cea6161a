import { setTimeout as sleep } from 'node:timers/promises';
import type { Status } from '../../../src/server/status/status.ts';
import { until } from '../../kit/until.ts';
import type { Namespace } from './namespace.ts';

const NAME = 'etcd-syncer';
const SETTLE_MS = 240_000;
/** Each poll starts Node.js in every pod. */
const POLL_MS = 3_000;

export const PODS = [`${NAME}-0`, `${NAME}-1`] as const;
export const GATEWAYS = `${NAME}-gateway`;
export const GATEWAY_PODS = [`${GATEWAYS}-0`, `${GATEWAYS}-1`] as const;
/** Selects the gateways' pods too. */
export const RELEASE_SELECTOR = `app.kubernetes.io/instance=${NAME}`;
export const SELECTOR = `app.kubernetes.io/name=${NAME},${RELEASE_SELECTOR}`;

/** The name at which applications reach the gateways. */
export function gatewayHost({ name }: Namespace): string {
  return `${GATEWAYS}.${name}.svc`;
}

/** A version of etcd-syncer. Its image has the tag that its chart expects. */
export interface Build {
  readonly chart: string;
  readonly repository: string;
  readonly commit: string;
}

export interface Roles {
  readonly active: string;
  readonly passive: string;
}

/** The Helm release of etcd-syncer, with two instances. */
export class Release {
  readonly #namespace: Namespace;
  readonly #hasWildcard: boolean;

  /** @param hasWildcard with TLS, the certificate has wildcards instead of each pod's name */
  constructor(namespace: Namespace, hasWildcard: boolean) {
    this.#namespace = namespace;
    this.#hasWildcard = hasWildcard;
  }

  /** Returns the chart's notes. */
  async install({ chart, repository }: Build, values: object): Promise<string> {
    const namespace = this.#namespace;
    await namespace.cluster.addVolumes(PODS.length);
    await namespace.createTlsSecret('syncer', this.#certificateHosts());
    const secret = { secret: 'syncer' };
    const file = namespace.cluster.machine.write('values.json', {
      ...values,
      image: { repository },
      replicas: PODS.length,
      ...(namespace.hasTls ? { tls: { source: secret, destination: secret, peer: secret } } : {}),
    });
    const notes = await namespace.helm('install', NAME, chart, `--values=${file}`);
    await this.untilRolledOut();
    return notes;
  }

  /** Returns the chart's notes. */
  upgrade({ chart }: Build, setting: string): Promise<string> {
    return this.#namespace.helm('upgrade', NAME, chart, '--reuse-values', `--set=${setting}`);
  }

  async uninstall(): Promise<void> {
    await this.#namespace.helm('uninstall', NAME, '--wait');
  }

  /** Waits until every pod is up to date, and passes its readiness probe. */
  async untilRolledOut(statefulSet = NAME): Promise<void> {
    const timeout = `--timeout=${SETTLE_MS}ms`;
    await this.#namespace.kubectl('rollout', 'status', 'statefulset', statefulSet, timeout);
  }

  /** Deletes a pod, and waits until its successor is ready and its old address has left the DNS cache. */
  async replace(pod: string): Promise<void> {
    await this.#namespace.kubectl('delete', 'pod', pod);
    await this.untilRolledOut();
    await this.#namespace.untilResolved(pod, `${pod}.${this.#service}`);
  }

  /** Runs etcd-syncer in a pod. Throws unless it exits with 0. */
  exec(pod: string, ...args: readonly string[]): Promise<string> {
    return this.#namespace.kubectl('exec', pod, '--', NAME, ...args);
  }

  async status(pod: string): Promise<Status> {
    return JSON.parse(await this.exec(pod, 'status', '--json'));
  }

  /** Waits until both pods are ready, and have a good verdict. */
  async settle(): Promise<Roles> {
    await this.untilRolledOut();
    const areGood = async (): Promise<boolean> => {
      await sleep(POLL_MS);
      for (const pod of PODS) {
        const { verdict } = await this.status(pod);
        if (verdict?.state !== 'good') throw new Error(`${pod}: ${JSON.stringify(verdict)}`);
      }
      return true;
    };
    await until(areGood, 'a good verdict in every pod', SETTLE_MS);
    const [first, second] = PODS;
    const isFirstActive = (await this.status(first)).ha?.role === 'writer';
    return isFirstActive ? { active: first, passive: second } : { active: second, passive: first };
  }

  /** The containers that the kubelet had to restart, after a crash or a failed liveness probe. */
  async restarts(): Promise<string[]> {
    return (await this.#namespace.pods(RELEASE_SELECTOR)).flatMap(({ metadata, status }) =>
      (status.containerStatuses ?? [])
        .filter(({ restartCount }) => restartCount > 0)
        .map(({ lastState }) => `${metadata.name}, exit code ${lastState.terminated?.exitCode}`),
    );
  }

  get #service(): string {
    return `${NAME}-peer.${this.#namespace.name}.svc`;
  }

  #certificateHosts(): string[] {
    const service = this.#service;
    if (this.#hasWildcard) return [`*.${service}`, `*.${service}.cluster.local`];
    return PODS.map(pod => `${pod}.${service}`);
  }
}
