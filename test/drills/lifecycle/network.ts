import type { Placement } from '../../kit/cluster.ts';
import type { Identity } from '../../kit/etcd-pki.ts';
import type { Machine } from '../../kit/machine.ts';
import type { SiteName } from '../../kit/sites/addresses.ts';
import type { SyncerOptions } from '../../kit/syncer.ts';

/** `inbound` connections are those that a site's members open to etcd-syncer. */
export type Direction = 'inbound' | 'outbound';
export const DIRECTIONS: readonly Direction[] = ['inbound', 'outbound'];

/** The length of the default --virtual-member-ports. */
export const VIRTUAL_PORTS = 12;

/*
 * A port that is reachable over two paths has two URLs. They are kept in one string, separated by a
 * comma, as in etcd's flags.
 */

export interface MemberHost {
  /** The ports at which the drill observes the member, without TLS and past every fault. */
  readonly placement: Placement;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly flags: readonly string[];
}

export interface VirtualPort {
  readonly listen: string;
  readonly advertise: string;
}

export interface InstanceHost {
  readonly syncerOptions: SyncerOptions;
  readonly learnerUrl: string;
  /** The ports after the learner's. */
  readonly virtualPorts: readonly VirtualPort[];
  readonly haFlags: readonly string[];
  /** Undefined without TLS. */
  readonly identity?: Identity | undefined;
}

/** Where an operator runs commands when etcd-syncer's hosts are lost. */
export interface OperatorHost {
  readonly launcher: readonly string[];
  readonly identity?: Identity | undefined;
}

/** It is at b, and shares etcd-syncer's cuts. */
export interface GatewayHost {
  readonly machine: Machine;
  readonly identity?: Identity | undefined;
}

/** The hosts of a life, and the links between etcd-syncer, which runs at b, and each site. */
export interface Network extends AsyncDisposable {
  addMemberHost(site: SiteName): Promise<MemberHost>;
  addInstanceHost(): Promise<InstanceHost>;
  addGatewayHost(): Promise<GatewayHost>;
  addOperatorHost(site: SiteName): Promise<OperatorHost>;
  /** Whether etcd-syncer and both sites can reach each other, on at least one path. */
  readonly isConnected: boolean;
  /** Traffic among members, or among instances, is never cut. */
  cut(site: SiteName, directions?: readonly Direction[]): Promise<void>;
  /** From now on, nothing at the other site responds, not even its name server. */
  partition(): Promise<void>;
  /** Loses what has been sent into the cuts so far, as if they had outlasted TCP's retries. */
  dropHeld(): Promise<void>;
  /** Ends the faults between etcd-syncer and a site. What was sent meanwhile may arrive late. */
  restore(site: SiteName): Promise<void>;
}
