import type { Host } from '../../kit/sites/host.ts';
import type { Cities } from './cities.ts';
import type { Programs } from './programs.ts';

/**
 * How a client reaches etcd. `proxy` is grpc-proxy in front of the gateway. The nearby routes lead
 * to the cluster at the client's own site. With a single cluster, all routes end there.
 */
export type Route = 'gateway' | 'proxy' | 'nearby' | 'nearby proxy';

/** Where a client runs. */
export interface Place {
  readonly cities: Cities;
  readonly programs: Programs;
  readonly host: Host;
  readonly route: Route;
}

/** One process of an application. */
export interface Client {
  readonly logTail: string;
  readonly isRunning: boolean;
  start(): Promise<void>;
  kill(): Promise<void>;
  /**
   * Starts a piece of new work, and returns a probe for whether the client has done it with the
   * primary's data. The probe may throw instead of returning false.
   *
   * @param marker a word that has not been used before
   */
  challenge(marker: string): Promise<() => Promise<boolean>>;
}

export interface Application {
  readonly name: string;
  /** The kinds of restart in `status` that an operator would apply to it. */
  readonly restartKinds: readonly string[];
  create(place: Place): Promise<Client>;
}
