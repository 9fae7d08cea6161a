import { errorText, SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { checkpointKey, decodeCheckpoint, filterHash } from '../../checkpoint/checkpoint.ts';
import { LEARNER_SUFFIX } from '../../checkpoint/copies.ts';
import { DESTINATION_FAILOVER_WRITER, isOpened } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { type Answer, failedRead, no, YES } from '../../clusters/overwrite/answer.ts';
import { transition } from '../../clusters/overwrite/transition.ts';
import {
  type Demotion,
  type DestinationFailover,
  findDemotion,
  findDestinationFailover,
  findPromotion,
  isPromotedFrom,
  type OwnCheckpoint,
} from '../../clusters/primary/destination-failover.ts';
import { OtherPairsReader } from '../../clusters/primary/other-pairs.ts';
import { PairPoller } from '../../clusters/primary/pair-poller.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { describeDemotion } from '../../promotion/copier-status.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeDeleteOp, writeModCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import { LastCheckpoint } from '../guards/last-checkpoint.ts';
import { leaderKey } from '../ha/leader-key.ts';
import { encodeLearnerRecord, tryDecodeLearnerRecord } from '../ha/learner-record.ts';
import { planDestinationFailover } from './plan-destination-failover.ts';
import type { DestinationFacts } from '../writer/validate-checkpoint.ts';

const POLL_MS = 3_000;
const EARLY_TIMEOUT_MS = 2_000;
/** How long a failed writer keeps asking whether a failover explains its failure. */
const INVESTIGATION_MS = 15_000;
const CHECK = 'check for a failover of the destination';
const FAILED_OVER = 'the destination has failed over since the last write';
const ONE_KEY = '' as ByteString;

/** What a check has found out about the cluster that the destination's endpoints lead to. */
interface CheckResult {
  /** The epoch of the record that makes the cluster another pair's primary; 0 if it has none. */
  readonly primaryEpoch: number;
  /**
   * - `current`: no failover has happened, or an instance has acquired the checkpoint since.
   * - `replaced`: it was rewritten after a failover, and no instance has acquired it yet.
   * - `contended`: it must be rewritten, but another process has written it meanwhile.
   * - An error: a failover has happened, and there is no checkpoint to continue from.
   */
  readonly checkpoint: 'current' | 'replaced' | 'contended' | SyncerError;
  readonly demotion: Demotion | undefined;
}

/** Stops the writer with this error, if it acquired the checkpoint under a lower epoch. */
type AbortWriter = (primaryEpoch: number, error: SyncerError) => void;

/**
 * Lets a mirror follow a destination that fails over; see clusters/primary/destination-failover.ts.
 *
 * It checks the destination every few seconds, and before the writer acquires the checkpoint.
 * Normally it only keeps a copy of the checkpoint in the data directory. At a new primary, it
 * writes the checkpoint that `planDestinationFailover` returns, and the mirror starts from that as
 * from any other. Passive and paused instances do the same, since the active one may have been lost
 * with the former primary.
 */
export class DestinationFailoverMonitor {
  readonly #context: Context;
  readonly #poller: PairPoller;
  readonly #reader: OtherPairsReader;
  readonly #last: LastCheckpoint;
  #demotion: Demotion | undefined;

  constructor(context: Context) {
    this.#context = context;
    this.#poller = new PairPoller(context, CHECK);
    this.#last = new LastCheckpoint(context);
    this.#reader = new OtherPairsReader(context.config.checkpointPrefix);
  }

  /** The ID of the cluster that has replaced the destination as its pair's primary, in hex. */
  get replacedBy(): string | undefined {
    return this.#demotion?.primary.toString(16);
  }

  start(abortWriter: AbortWriter): AsyncDisposable {
    let endpoints = this.#context.config.destEndpoints;
    return this.#poller.start(async signal => {
      const { config } = this.#context;
      // A failback has reversed the direction.
      if (config.destEndpoints !== endpoints) this.#poller.disconnect();
      endpoints = config.destEndpoints;
      const sourceId = await config.dataDir.clusterId();
      if (sourceId === undefined) return;
      const check = (client: EtcdClient): Promise<CheckResult> => this.follow(client, sourceId);
      const { primaryEpoch, checkpoint, demotion } = await this.#poller
        .access(config)
        .use('destination', check, signal);
      if (demotion?.isStandby) abortWriter(Number.POSITIVE_INFINITY, notPrimaryError(demotion));
      else if (checkpoint instanceof SyncerError) abortWriter(primaryEpoch, checkpoint);
      else if (checkpoint !== 'current')
        abortWriter(primaryEpoch, new SyncerError('DEST_CHECKPOINT_OLDER', FAILED_OVER));
    }, POLL_MS);
  }

  /** Call it after writing a checkpoint with a new policy or a promotion. Never rejects. */
  async remember(checkpoint: Checkpoint): Promise<void> {
    await this.#last.keep(checkpoint);
  }

  /**
   * Answers yes if the destination has failed over and the mirror can continue at the new primary.
   * The answer is unknown if the destination cannot be read for `INVESTIGATION_MS`.
   */
  async hasFailedOver(sourceId: bigint, signal: AbortSignal): Promise<Answer> {
    const { logger } = this.#context;
    const limited = withTimeout(signal, INVESTIGATION_MS);
    const ask = async (): Promise<CheckResult> => {
      const limits = { deadlineMs: EARLY_TIMEOUT_MS };
      using client = await destinationCluster(this.#context).connect(limits);
      return await orAborted(this.follow(client, sourceId), limited);
    };
    try {
      const options = { what: CHECK, logger, signal: limited, maxDelayMs: EARLY_TIMEOUT_MS };
      const { checkpoint } = await retry(ask, options);
      if (checkpoint instanceof SyncerError) return no(checkpoint.message);
      return checkpoint === 'current' ? no('the destination has not failed over') : YES;
    } catch (error) {
      return failedRead(errorText(error));
    }
  }

  /**
   * Returns the facts about the destination that the writer stores when it acquires the checkpoint.
   * Throws DEST_NOT_PRIMARY if the destination has become another cluster's standby, and
   * DEST_CHECKPOINT_LOST if it has failed over and no checkpoint shows which keys are this pair's.
   */
  async beforeAcquire(client: EtcdClient, sourceId: bigint): Promise<DestinationFacts> {
    const { primaryEpoch, checkpoint, demotion } = await this.follow(client, sourceId);
    if (checkpoint instanceof SyncerError) throw checkpoint;
    // The caller retries this error.
    if (checkpoint === 'contended') throw new SyncerError('DEST_UNREACHABLE', FAILED_OVER);
    if (demotion?.isStandby) throw notPrimaryError(demotion);
    const filter = keyFilterOf(this.#context.config);
    // KeyRestorer keeps one watch open for each prefix of a service registry.
    const isWatching = primaryEpoch > 0 && filter.sharesKeys;
    const watches = isWatching ? filter.destinationPrefixes.length : undefined;
    return { primaryEpoch, isIndirect: await isIndirect(client), watches };
  }

  /** Reads the destination, and replaces the checkpoint if it has failed over. */
  async follow(client: EtcdClient, sourceId: bigint): Promise<CheckResult> {
    const { config, logger } = this.#context;
    const askedMs = performance.now();
    const destination = destinationCluster(this.#context);
    const pairs = await this.#reader.read(client, [sourceId]);
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    const own = await readOwn(client, key);
    const formerId = await destination.lastConfirmedId();
    const remembered = await this.#last.read(sourceId);
    const filter = keyFilterOf(config);
    const copier = { sourceId, filter: filterHash(filter), formerId, remembered };
    const failover = findDestinationFailover(pairs, copier, own);
    const primaryEpoch = findPromotion(pairs)?.record.epoch ?? 0;
    // If the new primary already has the promoted or rehearsing checkpoint, there is nothing to
    // move.
    const isInPlace = isOpened(own?.checkpoint) && failover?.lastCheckpoint === own.checkpoint;
    if (failover !== undefined && !isInPlace) {
      const target = { sourceId, key, own };
      const checkpoint = await this.#moveCheckpoint(client, target, failover);
      this.#demotion = undefined;
      return { primaryEpoch, checkpoint, demotion: undefined };
    }
    const isFormer = formerId === undefined || formerId === pairs.clusterId;
    if (own !== undefined && (isFormer || isPromotedFrom(pairs, formerId))) {
      await this.#last.keep(own.checkpoint, askedMs);
      // The writer stores the new cluster ID when it starts, but a passive or promoted instance has
      // no writer.
      if (!isFormer) await destination.confirm(pairs.clusterId);
    }
    const demotion = own && findDemotion(pairs, own, filter);
    if (demotion !== undefined && this.#demotion === undefined)
      logger.warn({ code: 'DEST_NOT_PRIMARY' }, notPrimaryError(demotion).message);
    this.#demotion = demotion;
    const isReplaced =
      own?.checkpoint.writer === DESTINATION_FAILOVER_WRITER && !isOpened(own.checkpoint);
    return { primaryEpoch, checkpoint: isReplaced ? 'replaced' : 'current', demotion };
  }

  /**
   * Writes the checkpoint at the new primary, together with the records that instances need to take
   * over there. Changes nothing if the checkpoint has been written since `own` was read.
   */
  async #moveCheckpoint(
    client: EtcdClient,
    { sourceId, key, own }: { sourceId: bigint; key: ByteString; own: OwnCheckpoint | undefined },
    failover: DestinationFailover,
  ): Promise<CheckResult['checkpoint']> {
    const { config, logger } = this.#context;
    const { record: stored, copy } = failover;
    const history = await config.dataDir.history.read();
    const source = config.source === 'raft' ? undefined : config.source;
    const plan = planDestinationFailover(failover, { source, history });
    if (plan.kind === 'stop') return unknownOwnerError(plan.reason, config.dataDir.root.path);
    const txn = new Writer();
    const permit = plan.kind === 'compare' ? plan.permit : undefined;
    writeModCompare(txn, key, own?.revision ?? 0);
    writePutOp(txn, key, transition(own?.checkpoint, plan.checkpoint, permit), 0n);

    // A failover extends all leases, so the leader key of an instance that was lost would block a
    // takeover for minutes. If the instance is alive, it is elected again.
    const election = leaderKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    const leader = await readKey(client, election);
    if (leader && toNumber(leader.create_revision) < stored.revision)
      writeDeleteOp(txn, election, ONE_KEY);

    // The learner record lets the next active instance reuse or remove the source's learner.
    const readLearner = (of: ByteString) => readKey(client, (of + LEARNER_SUFFIX) as ByteString);
    const found = (copy && (await readLearner(copy.key))) ?? (await readLearner(key));
    const destination = stored.record.primary;
    const learner = found && tryDecodeLearnerRecord(found.value ?? EMPTY_BYTES, destination);
    if (learner) {
      // `handOver` is the last entry that the learner had acknowledged when an instance shut down.
      // The learner may have run again since, and the failover may have lost the record of that. An
      // instance that trusted the old value could resume the learner without entries that the
      // leader believes it has. So the value is dropped.
      const value = encodeLearnerRecord({ ...learner, destination, handOver: undefined });
      writePutOp(txn, (key + LEARNER_SUFFIX) as ByteString, value, 0n);
    }
    if (!(await client.txn(txn.finish())).succeeded) return 'contended';
    await this.#last.keep(plan.checkpoint);
    logger.warn(
      { former: stored.record.standby.toString(16), cluster_id: destination.toString(16) },
      plan.kind === 'compare'
        ? 'the destination has a new primary: comparing the replicated keys there'
        : 'the destination has a new primary: the replicated keys there stay with its clients',
    );
    if (copy === undefined) return 'replaced';
    // If the copy stayed, a checkpoint that is deleted later would be recreated from it.
    const removal = new Writer();
    writeDeleteOp(removal, copy.key, ONE_KEY);
    writeDeleteOp(removal, (copy.key + LEARNER_SUFFIX) as ByteString, ONE_KEY);
    await unlessDenied(client.txn(removal.finish()));
    return 'replaced';
  }
}

function unknownOwnerError(reason: string, dataDir: string): SyncerError {
  const reset = `etcd-syncer reset --data-dir=${shellQuote(dataDir)}`;
  const text = `the destination has failed over, and ${reason}, so its keys may belong to clients. If this pair was promoted, leave it stopped. Otherwise stop the service, run \`${reset}\`, and start it once with --on-nonempty=merge`;
  return new SyncerError('DEST_CHECKPOINT_LOST', text);
}

function notPrimaryError({ primary }: Demotion): SyncerError {
  return new SyncerError('DEST_NOT_PRIMARY', describeDemotion(primary.toString(16)));
}

/**
 * True unless each endpoint is the URL of exactly one member. A URL that members share is a
 * gateway's.
 */
async function isIndirect(client: EtcdClient): Promise<boolean> {
  const { members = [] } = (await unlessDenied(client.memberList())) ?? {};
  // A proxy lists only itself, without an ID, and may be in front of a gateway.
  const urls = members.flatMap(({ ID, clientURLs }) => (ID && clientURLs ? clientURLs : []));
  const isMemberUrl = (url: string): boolean => urls.filter(each => each === url).length === 1;
  return !client.endpoints.map(urlOf).every(isMemberUrl);
}

async function readOwn(client: EtcdClient, key: ByteString): Promise<OwnCheckpoint | undefined> {
  const found = await readKey(client, key);
  return (
    found && {
      checkpoint: decodeCheckpoint(found.value ?? EMPTY_BYTES),
      createRevision: toNumber(found.create_revision),
      revision: toNumber(found.mod_revision),
    }
  );
}

async function readKey(client: EtcdClient, key: ByteString) {
  return (await client.range({ key: fromByteString(key) })).kvs[0];
}
