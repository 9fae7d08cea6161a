import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import { isDubboDirectory } from '../../base/model/dubbo.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { pause } from '../../base/util/pause.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import type { AuditPosition } from '../../checkpoint/types.ts';
import { type AuditStatus, describeChangedKeys } from '../../status/audit-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt } from '../../etcd/client/int64.ts';
import { join } from '../../etcd/paging/join.ts';
import { targetPages } from '../../etcd/paging/key-pages.ts';
import type { Change } from '../../old-source/change.ts';
import type { Evidence } from '../../storage/data-dir/evidence-file.ts';
import type { RecentDeletes } from '../writer/recent-deletes.ts';
import { statePages } from '../writer/state-pages.ts';
import type { DestinationWriter } from '../writer/writer.ts';
import { ForeignWrites } from './foreign-writes.ts';
import { Leftovers } from './leftovers.ts';
import { hasOtherWrites, readAuditPositions, writerOf } from './positions.ts';
import { type StrayPut, StrayPuts } from './stray-puts.ts';
import { type States, Suspects } from './suspects.ts';

/** After a comparison of all keys, the next one waits this many times as long as it took. */
const SCAN_PAUSE_FACTOR = 10;
const EXAMPLES = 3;
const MAX_ADDITIONS = 16;
const START = '' as ByteString;
/** Stored while keys differ, so that the next process finds them again. */
const COMPARE_ALL: AuditPosition = { revision: 0, version: 0 };

export interface KeyAuditOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  readonly checkpointKey: ByteString;
  readonly states: States;
  readonly writer: Pick<
    DestinationWriter,
    'checkpoint' | 'setAudited' | 'refreshCheckpoint' | 'noteOtherWriter'
  >;
  readonly recentDeletes?: Pick<RecentDeletes, 'forget'>;
  /** True while the destination should equal the states: it is seeded, and not being promoted. */
  readonly isComparable: () => boolean;
  readonly strayPut: Evidence<StrayPut>;
  readonly report: (error: SyncerError) => void;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Verifies continuously that no other client has changed a replicated key at the destination. It asks
 * which keys others have written, and compares those with the local state. If their writes have been
 * compacted, it compares all keys. It never reads the source, and repairs nothing.
 */
export class KeyAudit implements Disposable {
  readonly #options: KeyAuditOptions;
  readonly #writes: ForeignWrites;
  readonly #suspects: Suspects;
  readonly #strays: StrayPuts;
  /** The writes up to it have been examined. */
  #position: AuditPosition | undefined;
  #leftovers: Leftovers | undefined;
  #needsScan = false;
  #scanDueMs = 0;
  #verifiedMs: number | undefined;
  #differing: readonly ByteString[] = [];
  #failure: string | undefined;

  constructor(options: KeyAuditOptions) {
    this.#options = options;
    this.#writes = new ForeignWrites(options.client, options.filter.destinationPrefixes);
    this.#suspects = new Suspects(options.filter, options.states);
    this.#strays = new StrayPuts(options.filter, options.states, options.strayPut);
  }

  get status(): AuditStatus {
    const verifiedMs = this.#verifiedMs;
    return {
      seconds: verifiedMs === undefined ? undefined : (performance.now() - verifiedMs) / 1_000,
      changed_keys: this.#differing.length,
      examples: this.#differing.slice(0, EXAMPLES).map(key => fromByteString(key).toString()),
      comparing_all: this.#needsScan,
      failure: this.#failure,
      stray_put: this.#strays.status,
      leftovers: this.#leftovers?.status,
    };
  }

  noteOwn(revision: number): void {
    this.#writes.noteOwn(revision);
  }

  [Symbol.dispose](): void {
    this.#writes[Symbol.dispose]();
  }

  /** Examines the writes since the last call. Never rejects. */
  async audit(): Promise<void> {
    const { isComparable, logger, signal } = this.#options;
    if (signal.aborted || !isComparable()) return;
    try {
      await this.#round();
      this.#failure = undefined;
    } catch (error) {
      this.#failure = errorText(error);
      logger.debug({ reason: this.#failure }, "could not verify the standby's keys");
    }
  }

  async #round(): Promise<void> {
    const { writer, signal } = this.#options;
    const startedMs = performance.now();
    const { created, current } = await readAuditPositions(this.#options);
    const from = this.#position ?? writer.checkpoint?.audited ?? created;
    if (current.version === 0 || current.version < from.version) {
      // The destination was rolled back or emptied, which the writer diagnoses.
      writer.refreshCheckpoint();
      throw new Error('the checkpoint has been deleted or rolled back');
    }
    const { followsFailback } = writer.checkpoint?.policy ?? {};
    if (followsFailback && this.#position === undefined) await this.#strays.restore();
    // The writes of the first round may be of any age, even from before the failback.
    const seeksStrays =
      followsFailback && ownsAllKeys(writer.checkpoint) && this.#position !== undefined;
    await this.#trackLeftovers(current);
    const additions: number[] = [];
    const add = (change: Change): void => {
      if (change.value !== undefined) this.#options.recentDeletes?.forget(change.key);
      if (additions.length < MAX_ADDITIONS && this.#isAddition(change))
        additions.push(change.revision);
      this.#suspects.add(change.key);
      this.#leftovers?.add(change);
      if (seeksStrays) this.#strays.add(change);
    };
    if (from.revision === 0 || !(await this.#writes.between(from, current, add, signal))) {
      this.#needsScan = true;
      if (this.#leftovers) this.#leftovers.needsScan = true;
    }
    // An open watch would block the undo of the promotion that made the destination a primary.
    if (writer.checkpoint?.primaryEpoch) this.#writes[Symbol.dispose]();
    this.#position = current;
    await this.#strays.confirm(async at => (await writerOf(this.#options, at)) === 'other');
    await this.#leftovers?.update();
    // The writes of an earlier process are among the changes too.
    for (const revision of additions)
      if ((await writerOf(this.#options, revision)) !== 'pair') writer.noteOtherWriter();
    if (this.#needsScan && this.#suspects.isEmpty) await this.#scan();
    await this.#compareSuspects();
    this.#needsScan ||= this.#suspects.hasOverflowed;
    this.#suspects.hasOverflowed = false;
    this.#publish(current, startedMs);
  }

  /** True for the first keys of a service registry that neither a lease nor the source accounts for. */
  #isAddition({ key, value, lease = 0n }: Change): boolean {
    const { filter, writer, states } = this.#options;
    if (!filter.sharesKeys || writer.checkpoint?.hasOtherWriters || !filter.isTarget(key))
      return false;
    if (value === undefined || lease !== 0n || isDubboDirectory(key, value)) return false;
    return states.resolved.getKeyHead(filter.unmap(key)) === undefined;
  }

  /** Their record is written before a pipeline starts, and deleted by another client. */
  async #trackLeftovers(current: AuditPosition): Promise<void> {
    const { writer, filter } = this.#options;
    if (this.#position === undefined)
      this.#leftovers =
        writer.checkpoint && (await Leftovers.open(this.#options, writer.checkpoint));
    else if (hasOtherWrites(this.#position, current) && (await this.#leftovers?.isAccepted()))
      this.#leftovers = undefined;
    else return;
    this.#writes.setPrefixes(this.#leftovers?.prefixes ?? filter.destinationPrefixes);
  }

  /** Differences may be writes in flight, so they only become suspects. */
  async #scan(): Promise<void> {
    const { client, filter, states, isComparable, logger, signal } = this.#options;
    const startedMs = performance.now();
    if (startedMs < this.#scanDueMs) return;
    logger.info("comparing all keys, because other clients' writes at the standby are unknown");
    const retry = <T>(_what: string, attempt: () => Promise<T>): Promise<T> => attempt();
    const actual = targetPages({ client, filter, after: START, keysOnly: false, retry });
    let pageMs = startedMs;
    for await (const { rows } of join(statePages(states.confirmed, filter, START), actual)) {
      if (!isComparable()) return;
      for (const { key, source, destination } of rows)
        if (source && this.#suspects.isChanged(key, source, destination)) this.#suspects.add(key);
      // Replication keeps at least half of the process and of the link.
      await pause(performance.now() - pageMs, signal);
      pageMs = performance.now();
    }
    this.#needsScan = false;
    this.#scanDueMs = pageMs + SCAN_PAUSE_FACTOR * (pageMs - startedMs);
  }

  async #compareSuspects(): Promise<void> {
    const { client, isComparable, signal } = this.#options;
    for (const key of this.#suspects.due()) {
      const [kv] = (await client.range({ key: fromByteString(key) })).kvs ?? [];
      if (signal.aborted || !isComparable()) return;
      const found = kv && { value: kv.value ?? EMPTY_BYTES, lease: toBigInt(kv.lease) };
      this.#suspects.compare(key, found);
    }
  }

  #publish(current: AuditPosition, startedMs: number): void {
    const { writer, report } = this.#options;
    const { differing, isConclusive } = this.#suspects;
    const isNew = differing.length > 0 && this.#differing.length === 0;
    this.#differing = differing;
    if (isConclusive && !this.#needsScan) this.#verifiedMs = startedMs;
    if (differing.length > 0 || this.#needsScan || this.#leftovers?.mayHaveKeys)
      writer.setAudited(COMPARE_ALL);
    else if (isConclusive) writer.setAudited(current);
    if (isNew) report(new SyncerError('CHECK_DIFFERENT', describeChangedKeys(this.status)));
  }
}
