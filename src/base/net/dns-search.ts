import { Resolver } from 'node:dns/promises';
import { isIPv6 } from 'node:net';
import { errorText, systemCode } from '../errors/errors.ts';
import { untilAborted, withTimeout } from '../util/pause.ts';

/**
 * How long each server has, in the first round and in the second. A failover cannot wait the usual
 * 5 s for a server at the lost site. A server that is only slow gets them if no other knows the name.
 */
const ROUNDS_MS = [1_000, 5_000] as const;
/** The rounds repeat a query, because after a retry of its own, `Resolver` misses the first response. */
const ONE_TRY = { timeout: Math.max(...ROUNDS_MS), tries: 1 } as const;
/** Some networks drop AAAA queries. The value is the resolution delay of RFC 8305. */
const AAAA_WAIT_MS = 50;

export type Answer = { readonly kind: 'found'; readonly addresses: readonly string[] } | Failure;

export interface Failure {
  /**
   * - `absent`: the name does not exist.
   * - `empty`: the response has no address. Node.js reports a referral to other servers in the same
   *   way, so this does not prove that the name has none.
   * - `failed`: no server has given an answer.
   */
  readonly kind: 'absent' | 'empty' | 'failed';
  readonly reason: string;
}

const SILENT: Failure = { kind: 'failed', reason: 'does not respond' };
const UNKNOWN_NAME: Failure = { kind: 'absent', reason: 'does not know the name' };
/** By Node.js's error code. Each reason continues the sentence "The server…". */
const FAILURES: Readonly<Record<string, Failure>> = {
  ENOTFOUND: UNKNOWN_NAME,
  ENODATA: { kind: 'empty', reason: 'has no address for the name' },
  EBADNAME: { kind: 'absent', reason: 'cannot be asked for an invalid name' },
  ESERVFAIL: { kind: 'failed', reason: 'responded with SERVFAIL' },
  EREFUSED: { kind: 'failed', reason: 'responded with REFUSED' },
  ECONNREFUSED: { kind: 'failed', reason: 'is unreachable' },
  ECANCELLED: SILENT,
  ETIMEOUT: SILENT,
};

interface Search {
  /** The host's name with each search domain, in order of preference. */
  readonly names: readonly string[];
  /** In order of preference. */
  readonly servers: readonly string[];
  readonly port: number;
  /** Ends the queries in flight. The caller must abort it once it has the answer. */
  readonly signal: AbortSignal;
}

/**
 * Chooses addresses as Go's resolver does: the first name that has any wins, and for each name, the
 * first server that does not fail decides. All names are asked for at once, so that a dead server
 * costs one timeout, and not one for each search domain.
 *
 * The other servers may be public ones that lack the private zone. So unlike in Go, a name is absent
 * only if no query has failed (invariant 12).
 */
export async function search({ names, servers, port, signal }: Search): Promise<Answer> {
  const failures = new Map<string, Failure>();
  const addressesOf = async (name: string, timeoutMs: number): Promise<readonly string[]> => {
    for (const server of servers) {
      if (signal.aborted) break;
      const endpoint = `${isIPv6(server) ? `[${server}]` : server}:${port}`;
      const answer = await ask(endpoint, name, withTimeout(signal, timeoutMs));
      if (answer.kind === 'found') return answer.addresses;
      failures.set(server, leastCertain([failures.get(server) ?? answer, answer]));
      if (answer.kind !== 'failed') break;
    }
    return [];
  };

  for (const timeoutMs of ROUNDS_MS) {
    failures.clear();
    for (const lookup of names.map(name => addressesOf(name, timeoutMs))) {
      const addresses = await lookup;
      if (addresses.length > 0) return { kind: 'found', addresses };
    }
    if (signal.aborted || leastCertain([...failures.values()]).kind !== 'failed') break;
  }
  const reasons = [...failures].map(([server, { reason }]) => `name server ${server} ${reason}`);
  const kind = signal.aborted ? 'failed' : leastCertain([...failures.values()]).kind;
  return { kind, reason: reasons.join('; ') || 'it was cancelled' };
}

/** Never rejects. A `Resolver` with several servers would not say which of them has responded. */
async function ask(server: string, name: string, deadline: AbortSignal): Promise<Answer> {
  try {
    const resolver = new Resolver(ONE_TRY);
    resolver.setServers([server]);
    const cancelAt = (signal: AbortSignal): void =>
      void untilAborted(signal).then(() => resolver.cancel());
    cancelAt(deadline);
    const results = await Promise.allSettled([
      resolver.resolve4(name).then(addresses => {
        cancelAt(withTimeout(deadline, AAAA_WAIT_MS));
        return addresses;
      }),
      resolver.resolve6(name),
    ]);
    const addresses = results.flatMap(each => (each.status === 'fulfilled' ? each.value : []));
    if (addresses.length > 0) return { kind: 'found', addresses };
    const failures = results.flatMap(each =>
      each.status === 'rejected' ? [failureOf(each.reason)] : [],
    );
    return failures.length > 0 ? leastCertain(failures) : SILENT;
  } catch (error) {
    return failureOf(error);
  }
}

function leastCertain(failures: readonly Failure[]): Failure {
  const first = (kind: Failure['kind']) => failures.find(each => each.kind === kind);
  return first('failed') ?? first('empty') ?? first('absent') ?? UNKNOWN_NAME;
}

function failureOf(error: unknown): Failure {
  const known = FAILURES[systemCode(error) ?? ''];
  return known ?? { kind: 'failed', reason: `has failed: ${errorText(error)}` };
}
