import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type IKeyValue, type IOptions } from 'etcd3';
import type { EtcdCluster } from './cluster.ts';
import { withServerName } from './server-name.ts';

const FIRST_PAGE_KEYS = 16;
/** Without a deadline, a call can hang forever on a member that has gone away. */
const CALL_MS = 20_000;
const PAGE_BYTES = 1024 * 1024;
const CHECKPOINTS = '__etcd_syncer__/';

/** A cluster's client-visible data, as read by an independent client. */
export interface Contents {
  /** Maps each key in hex to its value in hex and its lease. */
  readonly keys: ReadonlyMap<string, string>;
  /** Lease IDs as etcd3 prints them (signed decimal). */
  readonly leases: ReadonlySet<string>;
}

/**
 * Reads keys, values, lease attachments and leases with the etcd3 package, so that etcd-syncer's
 * codecs do not verify their own output.
 */
export async function readContents(
  endpoints: readonly string[],
  auth?: { readonly username: string; readonly password: string },
  credentials?: IOptions['credentials'],
): Promise<Contents> {
  const client = new Etcd3({
    hosts: endpoints.map(withServerName),
    ...(auth === undefined ? {} : { auth }),
    ...(credentials === undefined ? {} : { credentials }),
    defaultCallOptions: () => ({ deadline: Date.now() + CALL_MS }),
  });
  try {
    const keys = new Map<string, string>();
    // The lease of the HA leader key is excluded, like the key itself.
    const internalLeases = new Set<string>();
    for await (const { key, value, lease } of allKeys(client)) {
      if (key.toString('latin1').startsWith(CHECKPOINTS)) {
        internalLeases.add(lease);
        continue;
      }
      keys.set(key.toString('hex'), `${value.toString('hex')} lease ${lease}`);
    }
    const { leases } = await client.leaseClient.leaseLeases();
    return {
      keys,
      leases: new Set(leases.map(({ ID }) => ID).filter(id => !internalLeases.has(id))),
    };
  } finally {
    client.close();
  }
}

/** Reads all keys in pages, because etcd3 accepts responses of at most 4 MB. */
async function* allKeys(client: Etcd3): AsyncGenerator<IKeyValue> {
  let limit = FIRST_PAGE_KEYS;
  for (let start = Buffer.from([0]); ;) {
    const { kvs, more } = await client.kv.range({ key: start, range_end: Buffer.from([0]), limit });
    yield* kvs;
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    start = Buffer.concat([last.key, Buffer.from([0])]);
    const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    limit = Math.max(1, Math.min(4 * limit, Math.floor((PAGE_BYTES * kvs.length) / bytes)));
  }
}

/** Returns one line per difference; empty if the contents are equal. */
export function differences(source: Contents, destination: Contents): string[] {
  const found: string[] = [];
  for (const [key, value] of source.keys) {
    const other = destination.keys.get(key);
    if (other !== value)
      found.push(`key ${key}: ${value} at the source, ${other ?? 'missing'} at the destination`);
  }
  for (const key of destination.keys.keys()) {
    if (!source.keys.has(key)) found.push(`key ${key} is at the destination only`);
  }
  for (const id of source.leases)
    if (!destination.leases.has(id)) found.push(`lease ${id} is missing`);
  for (const id of destination.leases)
    if (!source.leases.has(id)) found.push(`lease ${id} is left over`);
  return found;
}

/**
 * Waits until the destination equals the source or the timeout passes, and returns the remaining
 * differences. The load must have stopped.
 */
export async function settledDifferences(
  source: EtcdCluster,
  destination: EtcdCluster,
  timeoutMs = 60_000,
): Promise<string[]> {
  await source.etcdctl(['put', 'settled', String(Date.now())]);
  const expected = await readContents(source.endpoints);
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const found = differences(expected, await readContents(destination.endpoints));
    if (found.length === 0 || Date.now() > deadline) return found;
    await sleep(100);
  }
}

/** Maps each key in hex to its version. */
export async function readVersions(endpoints: readonly string[]): Promise<Map<string, number>> {
  const client = new Etcd3({ hosts: [...endpoints] });
  try {
    const versions = new Map<string, number>();
    for await (const { key, version } of allKeys(client)) {
      versions.set(key.toString('hex'), Number(version));
    }
    return versions;
  } finally {
    client.close();
  }
}
