import type { Address } from './connection.ts';
import { resolveAll } from './resolve.ts';

/** Server IDs end at 255; this also bounds the DNS lookups that a configuration can cause. */
const MAX_SERVERS = 255;
const MAX_ADDRESSES = 8;
/** `host:quorumPort:electionPort`, with an IPv6 address in brackets. */
const ADDRESS = /^(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,253})):(\d{1,5}):\d{1,5}/i;
/** A server may list itself under a wildcard address, which cannot be compared with anything. */
const WILDCARD = /^[0.:]+$/;

type Endpoint = Pick<Address, 'host' | 'port' | 'ip'>;

/** A server that can become the leader. */
export interface Voter {
  readonly id: string;
  /** Its quorum addresses; more than one with `multiAddress.enabled`. */
  readonly addresses: readonly Endpoint[];
}

/** Reads the voting servers from lines such as `server.1=zk1:2888:3888:participant;0.0.0.0:2181`. */
export function parseVoters(configuration: string): readonly Voter[] {
  const voters: Voter[] = [];
  for (const [, id = '', spec = ''] of configuration.matchAll(/^server\.(\d{1,19})=([^;\n]*)/gm)) {
    if (voters.length === MAX_SERVERS) break;
    if (spec.trim().endsWith(':observer')) continue;
    const addresses = spec.split('|', MAX_ADDRESSES).flatMap(text => {
      const [, ipv6, host = ipv6, port] = ADDRESS.exec(text) ?? [];
      return host === undefined ? [] : [{ host, port: Number(port) }];
    });
    if (addresses.length > 0) voters.push({ id, addresses });
  }
  return voters;
}

/**
 * Finds the voting servers that --source-endpoints lacks. etcd-syncer connects to the leader's
 * quorum port as an observer, so replication stops while an unlisted server leads.
 */
export class Membership {
  readonly #endpoints: readonly Endpoint[];
  /** The IDs in the first configuration that was seen. */
  #initialIds: ReadonlySet<string> | undefined;

  constructor(endpoints: readonly Endpoint[]) {
    this.#endpoints = endpoints;
  }

  /** Returns the missing servers as `server.3=zk3:2888`. */
  async findMissing(voters: readonly Voter[], signal: AbortSignal): Promise<readonly string[]> {
    this.#initialIds ??= new Set(voters.map(({ id }) => id));
    const initialIds = this.#initialIds;
    const endpoints = await resolveAll(this.#endpoints, signal);
    const listed = new Set(endpoints.flatMap(spellingsOf));
    const isListed = await Promise.all(
      voters.map(async ({ addresses }) =>
        (await resolveAll(addresses, signal)).flatMap(spellingsOf).some(name => listed.has(name)),
      ),
    );
    const unlisted = voters.filter((_, i) => isListed[i] !== true);
    // No endpoint matches a configured quorum address behind NAT or a proxy, or if the endpoints
    // name observerMasterPort, a separate port for observers. If there are at least as many
    // endpoints as voters, they are assumed to cover the initial ones, and only servers added later
    // are reported.
    const noAddressMatches = unlisted.length === voters.length;
    const hasEnoughEndpoints = endpoints.length >= voters.length;
    const isAssumedListed = (id: string): boolean =>
      noAddressMatches && hasEnoughEndpoints && initialIds.has(id);
    return unlisted
      .filter(({ id }) => !isAssumedListed(id))
      .flatMap(({ id, addresses: [first] }) =>
        first === undefined || WILDCARD.test(first.host) ? [] : `server.${id}=${textOf(first)}`,
      );
  }
}

function spellingsOf({ host, port, ip = host }: Endpoint): readonly string[] {
  return [host, ip].map(name => `${name.toLowerCase()}:${port}`);
}

function textOf({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
