import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { errorText, systemCode } from '../errors/errors.ts';
import { orAborted } from '../util/or-aborted.ts';
import { withTimeout } from '../util/pause.ts';
import { type Answer, search } from './dns-search.ts';
import { addressesInHosts, parseResolvConf, searchList } from './system-files.ts';

/** A local caching server may itself need 5 s to give up on a dead upstream server. */
const LOOKUP_MS = 10_000;

/** What a look-up needs from the operating system. */
export interface System {
  readonly environment: NodeJS.ProcessEnv;
  readonly hostname: () => string;
  readonly readFile: (path: string) => Promise<string>;
  readonly dnsPort: number;
  readonly getaddrinfo: (name: string) => Promise<readonly { readonly address: string }[]>;
}

const THIS_SYSTEM: System = {
  environment: process.env,
  hostname,
  readFile: path => readFile(path, 'utf8'),
  dnsPort: 53,
  getaddrinfo: name => lookup(name, { all: true }),
};

/**
 * Looks names up in /etc/hosts and then at the name servers, as etcd does.
 *
 * getaddrinfo is not fit for a failover. It waits 5 s for a dead name server, for each search
 * domain. Node.js runs only two calls at a time, so the names of a lost site delay all others. And a
 * call cannot be cancelled, so it even holds up `process.exit`.
 */
export class NameService {
  readonly #system: System;

  constructor(system: System = THIS_SYSTEM) {
    this.#system = system;
  }

  /** Never rejects. The files are read each time, because they may be edited during an outage. */
  async find(host: string, signal: AbortSignal): Promise<Answer> {
    const done = new AbortController();
    try {
      const deadline = withTimeout(AbortSignal.any([signal, done.signal]), LOOKUP_MS);
      return await this.#find(host, deadline);
    } catch (error) {
      return { kind: 'failed', reason: errorText(error) };
    } finally {
      done.abort();
    }
  }

  async #find(host: string, signal: AbortSignal): Promise<Answer> {
    const { environment, hostname, dnsPort: port } = this.#system;
    const listed = addressesInHosts(await this.#read('/etc/hosts'), host);
    if (listed.length > 0) return { kind: 'found', addresses: listed };
    if (/^localhost\.?$/.test(host)) return { kind: 'found', addresses: ['127.0.0.1', '::1'] };
    const conf = parseResolvConf(await this.#read('/etc/resolv.conf'), environment, hostname());
    if (conf.servers.length === 0) return await this.#askSystem(host, signal);
    const names = searchList(host, conf);
    const answer = await search({ names, servers: conf.servers, port, signal });
    if (answer.kind === 'found' || answer.kind === 'failed') return answer;
    // nsswitch.conf may name further sources, such as mDNS. The C library can also tell a referral
    // from an empty answer, and then asks the next server. The first server has just responded, so
    // getaddrinfo will not wait for it.
    const other = await this.#askSystem(host, signal);
    return other.kind === 'found' ? other : answer;
  }

  /** As in Go, a file that is missing or forbidden counts as empty. */
  async #read(path: string): Promise<string> {
    try {
      return await this.#system.readFile(path);
    } catch (error) {
      if (systemCode(error) === 'ENOENT' || systemCode(error) === 'EACCES') return '';
      throw error;
    }
  }

  async #askSystem(host: string, signal: AbortSignal): Promise<Answer> {
    try {
      signal.throwIfAborted();
      const found = await orAborted(this.#system.getaddrinfo(host), signal);
      return { kind: 'found', addresses: found.map(({ address }) => address) };
    } catch (error) {
      const kind = systemCode(error) === 'ENOTFOUND' ? 'absent' : 'failed';
      return { kind, reason: errorText(error) };
    }
  }
}
