import { createHash } from 'node:crypto';
import { errorText } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { Tally, Vote } from '../../clusters/majority/tally.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { keyPages, type PageRequest } from '../../etcd/paging/key-pages.ts';
import type { Pace } from '../../etcd/paging/pace.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';

/*
 * Compares every key of the standby's members with the primary by ordinary reads, which unlike a hash
 * pause no member. Each page is read at the primary's present revision, so a compaction costs at most
 * that page.
 */

const START = '' as ByteString;
const PAGE_ATTEMPTS = 5;
const RETRY_MS = 2_000;

type Reader = Pick<EtcdClient, 'range'>;

export interface AllKeysOptions {
  readonly askPrimary: <T>(question: (client: Reader) => Promise<T>) => Promise<T>;
  /** `client` is undefined while a member's client port is unusable. */
  readonly members: readonly { readonly name: string; readonly client: Reader | undefined }[];
  /** Lets the primary's members vote on whether a member of the standby has their data. */
  readonly poll: (
    reason: string,
    vote: (client: Reader) => Promise<Vote>,
  ) => Promise<Tally['outcome']>;
  /** Called for each page that all members have, with its number of keys. */
  readonly onPage?: ((keys: number) => void) | undefined;
  readonly pace: Pace;
  readonly signal: AbortSignal;
}

/** Ends the walk at a difference that a majority of the primary has confirmed. */
class Difference extends Error {}

/** Returns the first difference. Throws if a page cannot be compared, or its difference is disputed. */
export async function compareAllKeys(options: AllKeysOptions): Promise<string | undefined> {
  const pages = keyPages({
    prefixes: [START],
    after: START,
    keysOnly: false,
    range: request => comparePage(request, options),
    retry: attempt => retry(attempt, options.signal),
    nameOf: key => key,
  });
  try {
    for await (const _ of pages) options.signal.throwIfAborted();
    return undefined;
  } catch (error) {
    if (error instanceof Difference) return error.message;
    throw error;
  }
}

/** Returns the page if every member has the same as the primary, or as a majority of its members. */
async function comparePage(
  wanted: PageRequest,
  { askPrimary, members, poll, onPage, pace }: AllKeysOptions,
): Promise<pb.RangeResponse> {
  const request = { ...wanted, limit: Math.min(wanted.limit, pace.pageKeys) };
  const startedMs = performance.now();
  const expected = await askPrimary(client => client.range(request));
  const tookMs = performance.now() - startedMs;
  const revision = toNumber(expected.header?.revision);
  const read = (client: Reader): Promise<pb.RangeResponse> =>
    client.range({ ...request, revision });
  const copies = await Promise.all(
    members.map(async ({ name, client }) => {
      if (client === undefined) throw new Error(`the client port of member ${name} is unusable`);
      const page = await read(client);
      return { name, page, digest: digestOf(page) };
    }),
  );
  const expectedDigest = digestOf(expected);
  const differing = copies.filter(({ digest }) => digest !== expectedDigest);
  // The primary's majority may agree with a copy that differs. The page then came from a faulty member
  // of the primary, so the copies that match it must be put to the vote too.
  for (const { name, digest } of differing.length > 0 ? new Set([...differing, ...copies]) : []) {
    const reason = `member ${name} has other keys or values than the primary at revision ${revision}`;
    const outcome = await poll(reason, async voter =>
      digestOf(await read(voter)) === digest ? 'same' : 'differs',
    );
    if (outcome === 'refuted') throw new Difference(reason);
    if (outcome !== 'agreed')
      throw new Error(`${reason}, but no majority of the primary's members confirms that`);
  }
  const page = copies[0]?.page ?? expected;
  const keys = page.kvs?.length ?? 0;
  onPage?.(keys);
  await pace.take(keys, tookMs);
  return page;
}

async function retry<T>(attempt: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (error instanceof Difference) throw error;
      if (attempts === PAGE_ATTEMPTS)
        throw new Error(`could not compare all keys: ${errorText(error)}`, { cause: error });
      await pause(RETRY_MS, signal);
    }
  }
}

/** Leaves out the range's count, whose meaning with a limit depends on the etcd release. */
function digestOf({ kvs, more }: pb.RangeResponse): string {
  const digest = createHash('sha256').update(String(more === true));
  for (const kv of kvs ?? []) {
    const [key, value] = [kv.key ?? EMPTY_BYTES, kv.value ?? EMPTY_BYTES];
    const numbers = [kv.create_revision, kv.mod_revision, kv.version, kv.lease].map(toBigInt);
    digest.update(`${numbers.join()} ${key.length} ${value.length} `).update(key).update(value);
  }
  return digest.digest('hex');
}
