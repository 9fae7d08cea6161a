import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import type { Pair } from '../kit/pair.ts';
import type { Findings } from './findings.ts';

const PREFIX = '/single/';
const COUNTERS = 10;
/** Paces the writes, so that the comparison's responses stay well below gRPC's 4 MiB limit. */
const PAUSE_MS = 8;

/**
 * Generates countable writes: one put per request, and one request at a time. Puts alternate
 * between a new key that is written only once and one of a few counters.
 */
export class SingleWrites {
  readonly #client: Etcd3;
  readonly #loop: Promise<void>;
  #stopped = false;
  done = 0;
  failed = 0;

  constructor(endpoints: readonly string[]) {
    this.#client = new Etcd3({
      hosts: [...endpoints],
      defaultCallOptions: () => ({ deadline: Date.now() + 2_000 }),
    });
    this.#loop = this.#write();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#loop;
    this.#client.close();
  }

  async #write(): Promise<void> {
    for (let n = 0; !this.#stopped; n += 1) {
      const key = n % 2 === 0 ? `once/${n}` : `counter/${(n >> 1) % COUNTERS}`;
      try {
        await this.#client.put(`${PREFIX}${key}`).value(String(n));
        this.done += 1;
      } catch {
        // The outcome is unknown, so the put is not retried.
        this.failed += 1;
      }
      await sleep(PAUSE_MS);
    }
  }
}

interface Written {
  readonly version: number;
  readonly modified: number;
}

/**
 * Compares the single writes at both clusters. An entry applied twice raises a key's version, and
 * one applied late changes the order.
 */
export async function checkSingleWrites(pair: Pair, findings: Findings): Promise<void> {
  const source = await readWritten(pair.source.endpoints);
  const destination = await readWritten(pair.destination.endpoints);
  const missing: string[] = [];
  const twice: string[] = [];
  let onlyOnce = 0;
  for (const [key, { version }] of source) {
    const atDestination = destination.get(key)?.version;
    if (atDestination === undefined) missing.push(key);
    else if (atDestination > version)
      twice.push(`${key}: version ${atDestination} instead of ${version}`);
    else if (version === 1) onlyOnce += 1;
  }
  findings.figure('single-write keys', source.size);
  findings.check('of which at version 1 on both sides', onlyOnce > 0, onlyOnce);
  findings.none('missing single writes', missing);
  findings.none("versions above the source's: applied twice", twice);
  findings.none('single writes out of order', outOfOrder(source, destination));
}

/**
 * Lists keys whose last modifications are ordered differently at the destination than at the
 * source.
 */
function outOfOrder(
  source: ReadonlyMap<string, Written>,
  destination: ReadonlyMap<string, Written>,
): string[] {
  const found: string[] = [];
  let last = 0;
  for (const [key] of [...source].sort(([, a], [, b]) => a.modified - b.modified)) {
    const atDestination = destination.get(key)?.modified ?? last;
    if (atDestination < last)
      found.push(`${key} at revision ${atDestination} follows revision ${last}`);
    last = atDestination;
  }
  return found;
}

async function readWritten(endpoints: readonly string[]): Promise<Map<string, Written>> {
  const client = new Etcd3({ hosts: [...endpoints] });
  try {
    const { kvs } = await client.getAll().prefix(PREFIX).exec();
    return new Map(
      kvs.map(({ key, version, mod_revision }) => [
        key.toString(),
        { version: Number(version), modified: Number(mod_revision) },
      ]),
    );
  } finally {
    client.close();
  }
}
