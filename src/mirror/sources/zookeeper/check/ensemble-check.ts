import { SyncerError } from '../../../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../../../base/model/bytes.ts';
import { isDubboDirectory, isEquivalent } from '../../../../base/model/dubbo.ts';
import { startTask } from '../../../../base/tasks.ts';
import { inParallel } from '../../../../base/util/in-parallel.ts';
import { pause } from '../../../../base/util/pause.ts';
import {
  type CheckOptions,
  type CompareOptions,
  RETRY_BUDGET_MS,
} from '../../../../check/check.ts';
import {
  bindingDifference,
  describeValue,
  presenceDifference,
  valueDifference,
} from '../../../../check/key-check.ts';
import { pagesAt } from '../../../../check/pages.ts';
import { AlignedPairs } from '../../../../check/pair.ts';
import { buildCheckReport, type CheckReport, Findings } from '../../../../check/report.ts';
import { RetryBudget } from '../../../../check/retry-budget.ts';
import { isSampled } from '../../../../check/sampling.ts';
import type { Difference } from '../../../../check/types.ts';
import { checkpointKey, readCheckpoint } from '../../../../checkpoint/checkpoint.ts';
import { contextOf } from '../../../../config/context.ts';
import type { Config } from '../../../../config/options.ts';
import { isEtcdError } from '../../../../etcd/client/grpc-errors.ts';
import { toBigInt, toId, toNumber } from '../../../../etcd/client/int64.ts';
import { paceOf } from '../../../../etcd/paging/pace.ts';
import type { KeyContent } from '../../../../etcd/paging/page-cursor.ts';
import { ownershipUnder } from '../../../../ownership/ownership.ts';
import type { ClientNode, ZooKeeperClient } from '../client.ts';
import { isAtOrBelow, isEmptyRoot, leaseOf, pathOf } from '../keys.ts';
import { identifyEnsemble } from '../open-zookeeper.ts';
import { readNodes } from '../read-nodes.ts';
import { type Scope, scopeOf } from '../scope.ts';
import { isTtl } from '../transaction.ts';
import { openEnsembleAccess } from './ensemble-access.ts';

/*
 * Implements `etcd-syncer check` for a ZooKeeper source. `AlignedPairs` waits for the checkpoint to
 * reach a given zxid.
 */

/** Maximum number of times a differing key is rechecked while it keeps changing. */
const MAX_RECHECKS = 5;
const RECHECK_MS = 200;
const LOG_EVERY_MS = 10_000;
const CONCURRENCY = 16;
const NOT_COMPARED = '' as ByteString;

export interface EnsembleCheckOptions
  extends CompareOptions,
    Pick<CheckOptions, 'share' | 'seed' | 'waitMs' | 'confirmedIndex'> {
  /** The ID derived for the ensemble; see identifyEnsemble. */
  readonly clusterId: bigint;
  /** The nodes that are replicated. */
  readonly scope: Scope;
  readonly connect: () => Promise<ZooKeeperClient>;
}

/** The expected lease and content of a node's key at the destination. */
interface ExpectedKey {
  readonly lease: bigint;
  /** See describeValue; '' = the value is not compared. */
  readonly content: ByteString;
}

interface ActualKey extends KeyContent {
  /** The destination's revision at which the key was written. */
  readonly revision: number;
}

/**
 * Compares the destination with a ZooKeeper ensemble by reading both as a client, without relying
 * on the replicator's own state. It writes to neither.
 *
 * A client cannot read an ensemble at one point in time, so everything is read while it changes and
 * each difference is rechecked: the node is read, then the destination once it has caught up with
 * that read, then the node again.
 */
export class EnsembleCheck {
  readonly #options: EnsembleCheckOptions;
  readonly #retryBudget: RetryBudget;
  readonly #findings: Findings;
  readonly #unsettled: Findings;
  readonly #checkpoints: AlignedPairs;
  readonly #checkpointKey: ByteString;
  readonly #startedMs = performance.now();
  /** Leases of sessions that have nodes. */
  readonly #sessionLeases = new Set<bigint>();
  #client: ZooKeeperClient | undefined;
  /** False if keys that exist only at the destination may belong to other writers. */
  #ownsKeys = true;
  #nodesRead = 0;
  #keysCompared = 0;
  #valuesCompared = 0;
  #foreignKeys = 0;
  /** Keys that kept changing, or whose writer cannot be determined after a compaction. */
  #undecidedKeys = 0;

  constructor(options: EnsembleCheckOptions) {
    const { destination, checkpointPrefix, clusterId, waitMs, logger, signal, limit } = options;
    this.#options = options;
    this.#retryBudget = new RetryBudget(logger, signal, RETRY_BUDGET_MS);
    this.#findings = new Findings(limit);
    this.#unsettled = new Findings(limit);
    this.#checkpointKey = checkpointKey(checkpointPrefix, clusterId);
    this.#checkpoints = new AlignedPairs({
      destination,
      checkpointKey: this.#checkpointKey,
      waitMs,
      retryBudget: this.#retryBudget,
      confirmedIndex: async () => {
        const { header } = await destination.range({ key: fromByteString(this.#checkpointKey) });
        return await options.confirmedIndex(clusterId, toId(header?.cluster_id));
      },
    });
  }

  /** Number of nodes read so far. */
  get progress(): { readonly done: number; readonly seconds: number } {
    return { done: this.#nodesRead, seconds: this.#seconds };
  }

  /**
   * Runs the check. Throws CHECK_NO_CHECKPOINT, CHECK_NO_PAIR if the checkpoint gives no position
   * to compare at, SOURCE_HISTORY_DIVERGED, or SOURCE_PERMISSION if an ACL hides a node.
   */
  async run(): Promise<CheckReport> {
    const { destination, clusterId, filter, nonemptyRules } = this.#options;
    const { checkpoint: found } = await this.#retryBudget.run('read the checkpoint', () =>
      readCheckpoint(destination, this.#checkpointKey),
    );
    if (found?.diverged !== undefined) {
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', found.diverged);
    }
    this.#ownsKeys = ownershipUnder(found, filter, nonemptyRules).keys;
    try {
      const { nodes, zxid } = await this.#readAll();
      // ZooKeeper has no revisions, so only the checkpoint's zxid can show that replication is
      // running.
      const position = { index: zxid, revision: Number.POSITIVE_INFINITY };
      const isAdvancing = await this.#checkpoints.isAdvancing(found?.index ?? 0, position);
      const { destinationRevision } = await this.#checkpoints.take();
      const suspects = await this.#compareAll(nodes);
      const sourceRevision = await this.#recheck(suspects, isAdvancing);
      return buildCheckReport(
        {
          compared: this.#keysCompared,
          values: this.#valuesCompared,
          foreign: this.#foreignKeys,
          unknown: this.#undecidedKeys,
          total: 0,
          pairs: [{ index: zxid, sourceRevision: zxid, destinationRevision }],
        },
        this.#findings,
        {
          kind: 'zookeeper',
          clusterId,
          sourceRevision: Math.max(zxid, sourceRevision),
          isStale: !isAdvancing,
          leases: this.#sessionLeases.size,
          unsettled: this.#unsettled.total,
          firstUnsettled: this.#unsettled.first,
          seconds: this.#seconds,
        },
      );
    } finally {
      await this.#client?.close();
    }
  }

  get #seconds(): number {
    return (performance.now() - this.#startedMs) / 1_000;
  }

  /**
   * Reads all replicated nodes, indexed by destination key, and returns them with the last zxid
   * that they reflect.
   */
  async #readAll(): Promise<{
    readonly nodes: Map<ByteString, ExpectedKey>;
    readonly zxid: number;
  }> {
    const { filter, maxRate } = this.#options;
    const pace = paceOf(this.#options);
    return await this.#withClient('read all nodes', async client => {
      const nodes = new Map<ByteString, ExpectedKey>();
      this.#nodesRead = 0;
      this.#sessionLeases.clear();
      using task = startTask('reading the nodes', 'keys');
      await client.sync();
      await readNodes(client, this.#checkedScope, async (path, node) => {
        this.#nodesRead += 1;
        task.advance();
        const key = filter.map(path);
        const expected = this.#expectedOf(path, node);
        if (key !== undefined && expected !== undefined && this.#isSelected(path)) {
          nodes.set(key, expected);
        }
        if (maxRate > 0) await pace.take(1, 0);
      });
      return { nodes, zxid: client.zxid };
    });
  }

  /** The nodes that are both replicated and selected for this check. */
  get #checkedScope(): Scope {
    const { scope, onlyPrefix } = this.#options;
    const only = pathOf(onlyPrefix);
    const narrowed = scope.roots.flatMap(root =>
      isAtOrBelow(only, root) ? only : isAtOrBelow(root, only) ? root : [],
    );
    return { ...scope, roots: [...new Set(narrowed)] };
  }

  #isSelected(path: ByteString): boolean {
    return isAtOrBelow(path, pathOf(this.#options.onlyPrefix));
  }

  #expectedOf(path: ByteString, { data, owner }: ClientNode): ExpectedKey | undefined {
    if (isEmptyRoot(path, data)) return undefined;
    const lease = isTtl(owner) ? 0n : leaseOf(owner);
    if (lease !== 0n) this.#sessionLeases.add(lease);
    return { lease, content: this.#isValueCompared(path) ? describeValue(data) : NOT_COMPARED };
  }

  #isValueCompared(path: ByteString): boolean {
    const { withValues, share, seed } = this.#options;
    return withValues && isSampled(path, seed, share);
  }

  /** Returns the keys that differ, including those whose change may only be in flight. */
  async #compareAll(nodes: Map<ByteString, ExpectedKey>): Promise<readonly ByteString[]> {
    const { destination, filter } = this.#options;
    const suspects: ByteString[] = [];
    const pages = pagesAt({
      client: destination,
      prefixes: filter.destinationPrefixes,
      after: '' as ByteString,
      // Read the latest revision of each page: differences are rechecked anyway.
      revision: 0,
      keysOnly: !this.#options.withValues,
      map: key => (filter.isTarget(key) && this.#isSelected(filter.unmap(key)) ? key : undefined),
      pace: paceOf(this.#options),
      retryBudget: this.#retryBudget,
    });
    using task = startTask('checking keys', 'keys', nodes.size);
    for await (const page of pages) {
      task.report(this.#keysCompared);
      for (const [key, { value, lease }] of page) {
        const expected = nodes.get(key);
        nodes.delete(key);
        this.#keysCompared += 1;
        if (expected === undefined) {
          if (lease === 0n && !this.#ownsKeys) this.#foreignKeys += 1;
          else suspects.push(key);
          continue;
        }
        const { content } = expected;
        if (content !== NOT_COMPARED) this.#valuesCompared += 1;
        const isEqual = content === NOT_COMPARED || content === describeValue(value);
        if (!isEqual || expected.lease !== lease) suspects.push(key);
      }
      this.#retryBudget.signal.throwIfAborted();
    }
    this.#keysCompared += nodes.size;
    return [...suspects, ...nodes.keys()];
  }

  /**
   * Separates real differences from changes that were in flight. Returns the last zxid that the
   * ensemble reported.
   */
  async #recheck(suspects: readonly ByteString[], isAdvancing: boolean): Promise<number> {
    let remaining = suspects;
    let zxid = 0;
    let previousRevisions = new Map<ByteString, number>();
    for (let round = 0; remaining.length > 0 && round < MAX_RECHECKS; round += 1) {
      const before = await this.#readSourceNodes(remaining);
      zxid = before.zxid;
      const isDestinationCaughtUp = isAdvancing && (await this.#checkpoints.reaches(zxid));
      const actualKeys = await this.#readDestinationKeys(remaining);
      const after = isDestinationCaughtUp ? await this.#readSourceNodes(remaining) : before;
      const changing = new Map<ByteString, number>();
      for (const key of remaining) {
        const [nodeBefore, actual, nodeAfter] = [
          before.nodes.get(key),
          actualKeys.get(key),
          after.nodes.get(key),
        ];
        const differences = this.#differencesOf(key, nodeBefore, actual);
        if (differences.length === 0 || this.#differencesOf(key, nodeAfter, actual).length === 0)
          continue;
        // The difference is real if the node did not change between the two reads. It is also real
        // if the key was not rewritten since the previous round, although the destination has since
        // received the node's changes up to that round.
        const isStable =
          isSame(nodeBefore, nodeAfter) ||
          (actual !== undefined && actual.revision === previousRevisions.get(key));
        if (!isDestinationCaughtUp) this.#unsettled.add(differences);
        else if (isStable) await this.#recordDifferences(key, differences, nodeBefore, actual);
        else changing.set(key, actual?.revision ?? 0);
      }
      previousRevisions = changing;
      remaining = [...changing.keys()];
      if (remaining.length > 0) await pause(RECHECK_MS, this.#retryBudget.signal);
    }
    this.#undecidedKeys += remaining.length;
    return zxid;
  }

  /** Reads the nodes for these destination keys. */
  async #readSourceNodes(
    keys: readonly ByteString[],
  ): Promise<{ readonly nodes: ReadonlyMap<ByteString, ClientNode>; readonly zxid: number }> {
    const { filter } = this.#options;
    return await this.#withClient('read nodes again', async client => {
      const nodes = new Map<ByteString, ClientNode>();
      await client.sync();
      await inParallel(keys, CONCURRENCY, async key => {
        const node = await client.read(filter.unmap(key));
        if (node !== undefined) nodes.set(key, node);
      });
      return { nodes, zxid: client.zxid };
    });
  }

  async #readDestinationKeys(
    keys: readonly ByteString[],
  ): Promise<ReadonlyMap<ByteString, ActualKey>> {
    const { destination } = this.#options;
    const actualKeys = new Map<ByteString, ActualKey>();
    await inParallel(keys, CONCURRENCY, async key => {
      const { kvs } = await this.#retryBudget.run('read a key', () =>
        destination.range({ key: fromByteString(key) }),
      );
      const found = kvs?.[0];
      if (found === undefined) return;
      const { value = EMPTY_BYTES, lease, mod_revision } = found;
      actualKeys.set(key, {
        value: value ?? EMPTY_BYTES,
        lease: toBigInt(lease),
        revision: toNumber(mod_revision),
      });
    });
    return actualKeys;
  }

  #differencesOf(
    key: ByteString,
    node: ClientNode | undefined,
    destination: ActualKey | undefined,
  ): readonly Difference[] {
    const path = this.#options.filter.unmap(key);
    const expected = node && this.#expectedOf(path, node);
    if (expected === undefined || node === undefined) {
      return destination === undefined
        ? []
        : [presenceDifference('key-extra', { key, source: undefined, destination })];
    }
    const source = { value: node.data, lease: expected.lease };
    const row = { key, source, destination };
    if (destination === undefined) return [presenceDifference('key-missing', row)];
    // Accept the owner's lease too: the ephemeralOwner of a session on server 255 looks like that
    // of a TTL node, for which no lease is expected.
    const hasExpectedLease = [expected.lease, leaseOf(node.owner)].includes(destination.lease);
    const isEqual =
      expected.content === NOT_COMPARED || isEquivalent(key, node.data, destination.value);
    return [
      ...(hasExpectedLease ? [] : [bindingDifference(row)]),
      ...(isEqual ? [] : [valueDifference(key, node.data, destination.value)]),
    ];
  }

  /**
   * Records the differences, unless the key is foreign: a key that another writer has attached to
   * its own lease is kept.
   */
  async #recordDifferences(
    key: ByteString,
    differences: readonly Difference[],
    node: ClientNode | undefined,
    actual: ActualKey | undefined,
  ): Promise<void> {
    const hasUnknownLease =
      actual !== undefined && actual.lease !== 0n && !this.#sessionLeases.has(actual.lease);
    const isDirectory =
      node === undefined && actual?.lease === 0n && isDubboDirectory(key, actual.value);
    const isReplicated =
      hasUnknownLease || isDirectory ? await this.#wasWrittenByReplication(actual) : true;
    if (isReplicated === undefined) this.#undecidedKeys += 1;
    else if (!isReplicated || (node === undefined && actual?.lease === 0n && !this.#ownsKeys)) {
      this.#foreignKeys += 1;
    } else this.#findings.add(differences);
  }

  /**
   * Returns true when etcd-syncer wrote the key, that is, in the same revision as its checkpoint.
   * Returns undefined if that revision is compacted.
   */
  async #wasWrittenByReplication({ revision }: ActualKey): Promise<boolean | undefined> {
    const { destination } = this.#options;
    const request = {
      key: fromByteString(this.#checkpointKey),
      revision,
    };
    try {
      const { kvs } = await this.#retryBudget.run('read the checkpoint', () =>
        destination.range(request),
      );
      return toNumber(kvs?.[0]?.mod_revision) === revision;
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
      return undefined;
    }
  }

  /**
   * Runs requests against ZooKeeper, and starts over if the connection breaks, so that a partial
   * result is never used.
   */
  async #withClient<T>(what: string, work: (client: ZooKeeperClient) => Promise<T>): Promise<T> {
    return await this.#retryBudget.run(what, async () => {
      this.#client ??= await this.#options.connect();
      const client = this.#client;
      try {
        return await work(client);
      } catch (error) {
        this.#client = undefined;
        await client.close();
        throw error;
      }
    });
  }
}

/** Returns true when the node existed unchanged between two reads. */
function isSame(before: ClientNode | undefined, after: ClientNode | undefined): boolean {
  return (
    before !== undefined && before.created === after?.created && before.modified === after.modified
  );
}

/** Compares the destination with the configured ZooKeeper ensemble, and logs the progress. */
export async function checkWithEnsemble(
  config: Config,
  options: Omit<CheckOptions, 'source'>,
): Promise<CheckReport> {
  const { logger, signal } = options;
  const { clusterId } = await identifyEnsemble(contextOf(config, logger));
  using access = await openEnsembleAccess(config, logger, signal);
  const check = new EnsembleCheck({
    ...options,
    clusterId,
    scope: scopeOf(config),
    connect: access.connect,
  });
  const progressTimer = setInterval(() => {
    const { done, seconds } = check.progress;
    logger.info({ done, seconds: Math.round(seconds) }, 'checking');
  }, LOG_EVERY_MS);
  try {
    return await check.run();
  } finally {
    clearInterval(progressTimer);
  }
}
