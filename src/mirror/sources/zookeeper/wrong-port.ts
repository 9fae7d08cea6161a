import { SyncerError } from '../../../base/errors/errors.ts';
import type { Address } from './connection.ts';
import { type ExpectedPort, identifyPort, type PortIdentity } from './identify-port.ts';
import type { EnsembleListener, Port, Subscription } from './port.ts';
import { resolveAll } from './resolve.ts';

const OPTION = { quorum: '--source-endpoints', client: '--source-client-endpoints' } as const;
const QUORUM_PORTS = 'the quorum ports (the first port of each server.N=host:2888:3888 in zoo.cfg)';
const CLIENT_PORTS = 'the client ports (clientPort in zoo.cfg, usually 2181)';

/** Formats an address as it is written in an option. */
export function endpointOf({ host, port, tls }: Address): string {
  return `${tls === undefined ? '' : 'https://'}${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * Returns the error for addresses that are the wrong kind of port for their option, if there are
 * any. Pure.
 */
export function wrongPortError(
  found: readonly PortIdentity[],
  expected: ExpectedPort,
): SyncerError | undefined {
  const endpoints = (...kinds: PortIdentity['kind'][]): string => {
    const matching = found.filter(({ kind }) => kinds.includes(kind));
    // Several servers may share one DNS name.
    return [...new Set(matching.map(({ address }) => endpointOf(address)))].join();
  };
  const wrong = (what: string, list: string, advice: string): SyncerError =>
    new SyncerError(
      'ZOOKEEPER_WRONG_PORT',
      `${OPTION[expected]} names ${what}: ${list}. ${advice}`,
    );
  const elections = endpoints('election');
  if (elections !== '') {
    const right = expected === 'quorum' ? QUORUM_PORTS : CLIENT_PORTS;
    return wrong('an election port', elections, `Use ${right}`);
  }
  if (expected === 'client') {
    const quorums = endpoints('quorum', 'quorum-sasl');
    const advice = `Use ${CLIENT_PORTS}; quorum ports belong in ${OPTION.quorum}`;
    return quorums === '' ? undefined : wrong('a quorum port', quorums, advice);
  }
  const clients = endpoints('client');
  if (clients !== '') {
    const advice = `Use ${QUORUM_PORTS}, or replicate as a client with ${OPTION.client}=${clients} instead`;
    return wrong('a client port', clients, advice);
  }
  const withSasl = endpoints('quorum-sasl');
  if (withSasl === '') return undefined;
  return new SyncerError(
    'ZOOKEEPER_QUORUM_SASL',
    `${withSasl} requires quorum SASL (quorum.auth.serverRequireSasl), which etcd-syncer does not support. Replicate as a client: replace ${OPTION.quorum} with ${OPTION.client} and ${CLIENT_PORTS}`,
  );
}

/**
 * Throws if some address is of the wrong kind and none is of the expected one. Addresses that
 * cannot be reached or identified are not an error here: the caller's own connection reports them,
 * and may be retried.
 */
export async function refuseWrongPorts(
  addresses: readonly Address[],
  expected: ExpectedPort,
  signal: AbortSignal,
): Promise<void> {
  const all = await resolveAll(addresses, signal);
  const foundUsable = new AbortController();
  const until = AbortSignal.any([signal, foundUsable.signal]);
  try {
    const found = await Promise.all(
      all.map(async address => {
        const identity = await identifyPort(address, expected, until);
        // One usable address is enough: do not wait for servers that are down.
        if (identity.kind === expected) foundUsable.abort();
        return identity;
      }),
    );
    const error = wrongPortError(found, expected);
    if (error !== undefined) throw error;
  } catch (error) {
    signal.throwIfAborted();
    if (!foundUsable.signal.aborted) throw error;
  }
}

/**
 * Wraps a transport (`Port`), and fails with ZOOKEEPER_WRONG_PORT if its addresses are the wrong
 * kind of ZooKeeper port. It checks only until the first successful connection. Later failures are
 * always retried: the options have worked once, and exiting would let the leases that stand for
 * sessions expire at the destination.
 */
export class CheckedPort implements Port {
  readonly #port: Port;
  readonly #addresses: readonly Address[];
  #hasConnected = false;

  constructor(port: Port, addresses: readonly Address[]) {
    this.#port = port;
    this.#addresses = addresses;
  }

  get role(): Port['role'] {
    return this.#port.role;
  }

  get heartbeatMs(): number | undefined {
    return this.#port.heartbeatMs;
  }

  async subscribe(listener: EnsembleListener): Promise<Subscription> {
    if (!this.#hasConnected) {
      const expected = this.role === 'observer' ? 'quorum' : 'client';
      await refuseWrongPorts(this.#addresses, expected, listener.signal);
    }
    const subscription = await this.#port.subscribe(listener);
    this.#hasConnected = true;
    return subscription;
  }
}
