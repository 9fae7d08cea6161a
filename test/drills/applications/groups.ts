import type { Application, Route } from './application.ts';
import type { Conditions } from './cities.ts';
import { coreDns } from './coredns.ts';
import { goZero } from './go-zero.ts';
import { grpcProxy } from './grpc-proxy.ts';
import { jetcd } from './jetcd.ts';
import { patroni } from './patroni.ts';
import { consumerOf, providerOf } from './registry.ts';
import { resolver } from './resolver.ts';
import { vault } from './vault.ts';

/** Applications that share a cluster. Each site runs one client for each of their routes. */
export interface Group extends Conditions {
  readonly name: string;
  readonly clients: readonly (readonly [Application, ...Route[]])[];
}

export const GROUPS: readonly Group[] = [
  {
    name: 'registry',
    hasAuth: true,
    advertisesGateway: true,
    clients: [
      [grpcProxy, 'gateway', 'nearby'],
      [providerOf(resolver), 'gateway'],
      [providerOf(goZero), 'gateway'],
      [providerOf(jetcd), 'gateway'],
      [consumerOf(resolver), 'gateway', 'nearby', 'proxy'],
      [consumerOf(goZero), 'gateway', 'nearby proxy'],
      [consumerOf(jetcd), 'gateway', 'nearby'],
    ],
  },
  {
    name: 'proxies',
    // With auth, etcd rejects the keepalives that grpc-proxy forwards.
    hasAuth: false,
    advertisesGateway: false,
    clients: [
      [grpcProxy, 'gateway', 'nearby'],
      [providerOf(resolver), 'proxy'],
      [providerOf(goZero), 'proxy'],
      [providerOf(jetcd), 'proxy'],
      [consumerOf(resolver), 'proxy', 'nearby proxy'],
      [consumerOf(goZero), 'proxy', 'nearby'],
      [consumerOf(jetcd), 'proxy'],
    ],
  },
  {
    name: 'servers',
    hasAuth: true,
    advertisesGateway: false,
    clients: [
      [coreDns, 'gateway', 'nearby'],
      [vault, 'gateway'],
      [patroni, 'gateway'],
    ],
  },
];
