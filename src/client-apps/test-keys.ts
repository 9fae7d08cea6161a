import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { successor } from '../base/model/ranges.ts';
import { inParallel } from '../base/util/in-parallel.ts';
import type { Permit } from '../clusters/overwrite/gate.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../etcd/client/int64.ts';
import { keyPages } from '../etcd/paging/key-pages.ts';
import type { KeyPage } from '../etcd/paging/page-cursor.ts';
import type { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

const ALL = '' as ByteString;
const DELETES_IN_FLIGHT = 32;
/** Roughly what etcd stores with each key. */
const KEY_OVERHEAD_BYTES = 64;

/** Resolves to undefined once the rehearsal or promotion has ended. */
export type AskGate = () => Promise<Permit<'undo'> | undefined>;

interface TestKeysOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  /** False if keys in the replicated ranges may be another writer's. */
  readonly ownsKeys: boolean;
  /** Later revisions are those of the standby's clients. */
  readonly openRevision: number;
  readonly signal: AbortSignal;
}

/** The keys that clients have written since a rehearsal opened the standby. */
export class TestKeys {
  readonly #options: TestKeysOptions;

  constructor(options: TestKeysOptions) {
    this.#options = options;
  }

  /**
   * Deletes the pair's keys that were created during the rehearsal or, with `mod_revision`, also those
   * that were changed. It uses range deletions, because a full cluster may refuse every transaction.
   *
   * @param askGate asked for each page, since another process may end the rehearsal meanwhile
   */
  async discard(by: 'create_revision' | 'mod_revision', askGate: AskGate): Promise<void> {
    const { client, filter, openRevision } = this.#options;
    const doomed = new Set<ByteString>();
    // In a service registry, a key's lease shows whose key it is. From etcd 3.7 on, a keys-only
    // read omits the lease, so the values are read too.
    const pages = this.#pages(filter.destinationPrefixes, !filter.sharesKeys, (key, found) => {
      if (toNumber(found[by]) > openRevision && this.#isOwn(key, found)) doomed.add(key);
      return true;
    });
    for await (const page of pages) {
      if (doomed.size === 0) continue;
      const writer = (await askGate())?.writer(client);
      if (writer === undefined) return;
      await inParallel(this.#runsOf(page, doomed), DELETES_IN_FLIGHT, async ({ first, last }) => {
        const range = { key: fromByteString(first), range_end: fromByteString(successor(last)) };
        await writer.deleteRange(range);
      });
      doomed.clear();
    }
  }

  /** True if the test has written more than `limitBytes` to keys that this pair may not delete. */
  async foreignExceed(limitBytes: number): Promise<boolean> {
    const { filter, ownsKeys, openRevision } = this.#options;
    if (ownsKeys && filter.isIdentity && !filter.sharesKeys) return false;
    const isForeign = (key: ByteString, found: pb.IKeyValue): boolean =>
      toNumber(found.mod_revision) > openRevision && !this.#isOwn(key, found);
    let bytes = 0;
    for await (const page of this.#pages([ALL], false, isForeign)) {
      for (const [key, { value }] of page) bytes += key.length + value.length + KEY_OVERHEAD_BYTES;
      if (bytes > limitBytes) return true;
    }
    return false;
  }

  #isOwn(key: ByteString, { lease }: pb.IKeyValue): boolean {
    const { filter, ownsKeys } = this.#options;
    return ownsKeys && filter.isTarget(key) && !(filter.sharesKeys && toBigInt(lease) !== 0n);
  }

  /**
   * Groups adjacent keys into ranges, except where another writer could create a key between them.
   */
  #runsOf(page: KeyPage, doomed: ReadonlySet<ByteString>): Run[] {
    const { filter } = this.#options;
    const foreignPrefixes = filter.selection.excludePrefixes
      .flatMap(prefix => filter.mapRange(prefix, ALL)?.key ?? [])
      .concat(filter.checkpointPrefix);
    const mayExtend = ({ last }: Run, key: ByteString): boolean =>
      !(filter.sharesKeys || foreignPrefixes.some(prefix => last < prefix && prefix < key));
    const runs: Run[] = [];
    let run: Run | undefined;
    for (const [key] of page) {
      if (!doomed.has(key)) run = undefined;
      else if (run !== undefined && mayExtend(run, key)) run.last = key;
      else {
        run = { first: key, last: key };
        runs.push(run);
      }
    }
    return runs;
  }

  #pages(
    prefixes: readonly ByteString[],
    keysOnly: boolean,
    includes: (key: ByteString, found: pb.IKeyValue) => boolean,
  ): AsyncGenerator<KeyPage> {
    const { client, signal } = this.#options;
    return keyPages({
      prefixes,
      after: ALL,
      keysOnly,
      range: request => client.range(request),
      // The caller retries the whole search.
      retry: attempt => (signal.aborted ? Promise.reject(signal.reason) : attempt()),
      nameOf: (key, found) => (includes(key, found) ? key : undefined),
    });
  }
}

interface Run {
  readonly first: ByteString;
  last: ByteString;
}
