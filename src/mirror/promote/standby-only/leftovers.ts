import type { ByteString } from '../../../base/model/bytes.ts';
import { isOpened } from '../../../checkpoint/stage.ts';
import type { PromotionRequest } from '../../../promotion/types.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { toNumber } from '../../../etcd/client/int64.ts';
import { visibleLeaseIds } from '../../../etcd/client/leases.ts';
import { keyPages } from '../../../etcd/paging/key-pages.ts';
import { findKeptAuth, findNewLearners, findNewNames } from '../../audit/additions.ts';
import { describeItem } from '../../audit/auth-items.ts';
import { isCleanAt, type LeftoverRecord, LeftoverStore } from '../../audit/leftover-record.ts';
import { ALL_KEYS, type Found, NAMES_SHOWN, summarize } from '../../audit/leftovers.ts';
import {
  type CheckpointAccess,
  hasOtherWrites,
  readAuditPositions,
  writerOf,
} from '../../audit/positions.ts';
import { knownAt } from '../../rehearsal/baseline.ts';
import { readRehearsal } from '../../rehearsal/record.ts';
import { describeSearch, runSearch } from '../leftover-check.ts';
import type { StoredRecord } from './record.ts';

/** Names a test's leftovers without a local state: the checkpoint's history says who has put a key. */
export class LeftoverSearch {
  readonly #access: CheckpointAccess;
  readonly #stored: StoredRecord;
  readonly #checkpointPrefix: ByteString;
  readonly #found: Found = {};
  readonly #keys: ByteString[] = [];
  /** True if something could be either the test's or the source's. */
  #isUnsure = false;

  constructor(client: EtcdClient, stored: StoredRecord, checkpointPrefix: ByteString) {
    this.#access = { client, checkpointKey: stored.key };
    this.#stored = stored;
    this.#checkpointPrefix = checkpointPrefix;
  }

  /** Returns the warnings that are due. Never rejects. */
  async run(request: PromotionRequest, stopped: AbortSignal): Promise<string[]> {
    let uncertainty = await runSearch(request, stopped, async (signal, startClock) => {
      const record = await this.#readRecord();
      if (record === undefined) return;
      startClock();
      await this.#search(record, signal);
    });
    if (this.#isUnsure) uncertainty ??= "they cannot be told from the primary's";
    const text = describeSearch(summarize({ ...this.#found, keys: this.#keys }), uncertainty);
    return text === undefined ? [] : [text];
  }

  /** A rehearsal that has not been undone leaves all that it has added. */
  async #readRecord(): Promise<LeftoverRecord | undefined> {
    const { client, checkpointKey } = this.#access;
    const { checkpoint, rehearsal } = this.#stored;
    const earlier = await new LeftoverStore(client, checkpointKey).read(checkpoint?.policy.history);
    if (rehearsal?.openRevision === undefined) return earlier;
    const known = knownAt((await readRehearsal(client, checkpointKey))?.auth);
    this.#isUnsure = known.names === undefined || earlier !== undefined;
    const { auth = [], leases = [] } = earlier ?? {};
    return { ...known, revision: rehearsal.openRevision, version: 0, auth, leases };
  }

  async #search(record: LeftoverRecord, signal: AbortSignal): Promise<void> {
    const { client } = this.#access;
    const { checkpoint, rehearsal } = this.#stored;
    const leases = record.leases.map(BigInt);
    const [kept, added, learners, existing] = await Promise.all([
      findKeptAuth(client, record),
      findNewNames(client, record),
      findNewLearners(client, record),
      leases.length > 0 ? visibleLeaseIds(client, () => leases) : undefined,
    ]);
    const unreplicated = rehearsal || checkpoint?.policy.skipsAuth ? added : [];
    this.#isUnsure ||= kept === undefined || unreplicated.length < added.length;
    this.#found.auth = [...(kept ?? []), ...unreplicated].map(describeItem);
    this.#found.learners = learners;
    this.#found.leases = leases.filter(id => existing?.has(id));

    const { audited } = checkpoint ?? {};
    // An interrupted promotion may have rewritten every key.
    if (isOpened(checkpoint)) this.#isUnsure = true;
    else if (rehearsal || !isCleanAt(audited, record)) await this.#scan(record.revision, signal);
    else if (hasOtherWrites(audited, (await readAuditPositions(this.#access)).current))
      await this.#scan(audited.revision, signal);
  }

  async #scan(afterRevision: number, signal: AbortSignal): Promise<void> {
    const revisions = new Map<ByteString, number>();
    const pages = keyPages({
      prefixes: ALL_KEYS,
      after: '' as ByteString,
      keysOnly: true,
      range: request => this.#access.client.range(request),
      retry: attempt => (signal.aborted ? Promise.reject(signal.reason) : attempt()),
      nameOf: (key, { mod_revision }) => {
        const revision = toNumber(mod_revision);
        if (revision > afterRevision && !key.startsWith(this.#checkpointPrefix))
          revisions.set(key, revision);
        return key;
      },
    });
    for await (const _ of pages)
      for (const [key, revision] of revisions) {
        signal.throwIfAborted();
        revisions.delete(key);
        const writer = this.#stored.rehearsal ? 'other' : await writerOf(this.#access, revision);
        this.#isUnsure ||= writer === 'unknown';
        if (writer === 'other' && this.#keys.push(key) > NAMES_SHOWN) return;
      }
  }
}
