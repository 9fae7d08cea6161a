import { Resolver as DnsChannel, lookup as getaddrinfo } from 'node:dns/promises';
import { hostname } from 'node:os';
import { errorText, systemCode } from '../errors/errors.ts';
import { readIfExists } from '../util/files.ts';
import { orAborted } from '../util/or-aborted.ts';
import { pause, withTimeout } from '../util/pause.ts';
import { addressesInHosts, parseResolvConf, searchList } from './system-files.ts';

/** How long a name server has to answer before the next one is asked too. */
const HEAD_START_MS = 100;
/** How long a server that has wasted its head start gets none. */
const DISTRUST_MS = 30_000;
/** A local caching server may itself need 5 s to give up on a dead upstream server. */
const LOOKUP_MS = 10_000;
/** c-ares doubles the timeout with each try. */
const RETRANSMISSION = { timeout: 1_000, tries: 4 } as const;
/** Some networks drop AAAA queries. The value is the resolution delay of RFC 8305. */
const AAAA_WAIT_MS = 50;
/** The c-ares codes by which a server says that a name has no address. */
const NO_ADDRESS: readonly unknown[] = ['ENOTFOUND', 'ENODATA', 'EBADNAME'];

export type Answer =
  | { readonly kind: 'found'; readonly addresses: readonly string[] }
  /** `absent`: the name does not exist. `failed`: whether it exists is unknown. */
  | { readonly kind: 'absent' | 'failed'; readonly reason: string };

export interface SystemFiles {
  readonly hosts: string;
  readonly resolvConf: string;
}

/**
 * Looks names up in /etc/hosts and then at the name servers, as etcd does.
 *
 * getaddrinfo is not fit for a failover. It waits 5 s for a dead name server, for each search
 * domain. Node.js runs only two calls at a time, so the names of a lost site delay all others. And a
 * call cannot be cancelled, so it even holds up `process.exit`.
 */
export class NameService {
  readonly #files: SystemFiles;
  /** For each server that a later one has overtaken, when it gets a head start again. */
  readonly #distrustedUntilMs = new Map<string, number>();

  constructor(files: SystemFiles = { hosts: '/etc/hosts', resolvConf: '/etc/resolv.conf' }) {
    this.#files = files;
  }

  /** Never rejects. The files are read each time, because they may be edited during an outage. */
  async find(name: string, signal: AbortSignal): Promise<Answer> {
    const done = new AbortController();
    try {
      return await this.#find(name, withTimeout(AbortSignal.any([signal, done.signal]), LOOKUP_MS));
    } catch (error) {
      return { kind: 'failed', reason: errorText(error) };
    } finally {
      done.abort();
    }
  }

  async #find(name: string, signal: AbortSignal): Promise<Answer> {
    const listed = addressesInHosts((await readIfExists(this.#files.hosts)) ?? '', name);
    if (listed.length > 0) return { kind: 'found', addresses: listed };
    if (name === 'localhost') return { kind: 'found', addresses: ['127.0.0.1', '::1'] };
    const text = (await readIfExists(this.#files.resolvConf)) ?? '';
    const conf = parseResolvConf(text, process.env, hostname());
    if (conf.servers.length === 0) return await askSystem(name, signal);
    const answer = await this.#askServers(conf.servers, searchList(name, conf), signal);
    if (answer.kind !== 'absent') return answer;
    // nsswitch.conf may name further sources, such as mDNS. The first server has just responded, so
    // getaddrinfo will not wait for it.
    const other = await askSystem(name, signal);
    return other.kind === 'found' ? other : answer;
  }

  /**
   * Returns the first addresses that any server gives. Only the first server can declare a name
   * absent, because the others may be public ones that lack the private zone.
   */
  async #askServers(
    servers: readonly string[],
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<Answer> {
    const reasons: string[] = [];
    const asked: Promise<unknown>[] = [];
    let decide: (answer: Answer) => void = () => undefined;
    const decided = new Promise<Answer>(resolve => {
      decide = resolve;
    });
    for (const [index, server] of servers.entries()) {
      const asking = askServer(server, names, signal).then(answer => {
        if (answer.kind !== 'found') reasons[index] = answer.reason;
        if (answer.kind === 'found' || (answer.kind === 'absent' && index === 0)) decide(answer);
      });
      asked.push(asking);
      const early = await Promise.race([decided, asking, this.#headStart(server, signal)]);
      if (early !== undefined) return early;
    }
    await Promise.race([decided, Promise.all(asked)]);
    decide({ kind: 'failed', reason: reasons.join('; ') });
    return await decided;
  }

  async #headStart(server: string, signal: AbortSignal): Promise<undefined> {
    if (performance.now() < (this.#distrustedUntilMs.get(server) ?? 0)) return;
    await pause(HEAD_START_MS, signal).then(
      () => this.#distrustedUntilMs.set(server, performance.now() + DISTRUST_MS),
      // The look-up has ended in time.
      () => undefined,
    );
  }
}

/** Tries the names in order at one server. Like the C library, it skips one that the server fails on. */
async function askServer(
  server: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Answer> {
  const channel = new DnsChannel(RETRANSMISSION);
  const failed = (what: string): Answer => ({
    kind: 'failed',
    reason: `name server ${server} ${what}`,
  });
  let outcome: Answer = { kind: 'absent', reason: `name server ${server} does not know the name` };
  try {
    channel.setServers([server]);
    for (const name of names) {
      signal.throwIfAborted();
      const { addresses, code } = await orAborted(query(channel, name), signal);
      if (addresses.length > 0) return { kind: 'found', addresses };
      if (code === 'ETIMEOUT') return failed('does not respond');
      if (code === 'ECONNREFUSED') return failed('is unreachable');
      if (code !== undefined) outcome = failed(`responded with ${code.replace(/^E/, '')}`);
    }
    return outcome;
  } catch (error) {
    return failed(signal.aborted ? 'does not respond' : `cannot be used: ${errorText(error)}`);
  } finally {
    channel.cancel();
  }
}

interface Records {
  readonly addresses: readonly string[];
  /** Why the query failed. Undefined if the server gave addresses, or said that there are none. */
  readonly code?: string | undefined;
}

async function query(channel: DnsChannel, name: string): Promise<Records> {
  const recordsOf = (response: Promise<string[]>): Promise<Records> =>
    response.then(
      addresses => ({ addresses }),
      error => {
        const code = systemCode(error) ?? errorText(error);
        return { addresses: [], code: NO_ADDRESS.includes(code) ? undefined : code };
      },
    );
  const pendingV6 = recordsOf(channel.resolve6(name));
  const v4 = await recordsOf(channel.resolve4(name));
  const waitMs = v4.addresses.length > 0 ? AAAA_WAIT_MS : LOOKUP_MS;
  const done = new AbortController();
  const v6 = await orAborted(pendingV6, withTimeout(done.signal, waitMs)).catch(
    (): Records => ({ addresses: [], code: 'ETIMEOUT' }),
  );
  done.abort();
  return { addresses: [...v4.addresses, ...v6.addresses], code: v4.code ?? v6.code };
}

async function askSystem(name: string, signal: AbortSignal): Promise<Answer> {
  try {
    signal.throwIfAborted();
    const found = await orAborted(getaddrinfo(name, { all: true }), signal);
    return { kind: 'found', addresses: found.map(({ address }) => address) };
  } catch (error) {
    const kind = systemCode(error) === 'ENOTFOUND' ? 'absent' : 'failed';
    return { kind, reason: errorText(error) };
  }
}
