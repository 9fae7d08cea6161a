import { errorText, SyncerError } from '../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  utf8ToByteString,
} from '../base/model/bytes.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import {
  checkpointKey,
  decodeCheckpoint,
  encodeCheckpoint,
  filterHash,
} from '../checkpoint/checkpoint.ts';
import { LEARNER_SUFFIX } from '../checkpoint/copies.ts';
import { INITIAL_POLICY } from '../checkpoint/policy.ts';
import { isOpened, REPLICATING, SUCCESSOR_WRITER, withSeedingMark } from '../checkpoint/stage.ts';
import type { Checkpoint, Policy } from '../checkpoint/types.ts';
import { destinationCluster } from '../clusters/cluster.ts';
import { OtherPairsReader } from '../clusters/primary/other-pairs.ts';
import { PairPoller } from '../clusters/primary/pair-poller.ts';
import {
  type Demotion,
  findDemotion,
  findPromotion,
  findSuccession,
  type OwnCheckpoint,
  type Succession,
  succeeds,
} from '../clusters/primary/succession.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import { describeDemotion } from '../contract/status/copier-status.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';
import { toNumber } from '../etcd/client/int64.ts';
import { Writer } from '../etcd/wire/cursor.ts';
import { writeDeleteOp, writeModCompare, writePutOp } from '../etcd/wire/txn-encode.ts';
import { leaderKey } from './ha/leader-key.ts';
import { encodeLearnerRecord, tryDecodeLearnerRecord } from './ha/learner-record.ts';
import { type DestinationFacts, fullComparisonMark } from './writer/validate-checkpoint.ts';

const POLL_MS = 3_000;
const EARLY_TIMEOUT_MS = 2_000;
const FAILED_OVER = 'the destination has failed over since the last write';
const ONE_KEY = '' as ByteString;

/** What a check has found out about the cluster that the destination's endpoints lead to. */
interface Standing {
  readonly primaryEpoch: number;
  /**
   * After a succession, the writer's claim is `outdated` until the checkpoint has been replaced, and
   * then `void` until an instance has claimed it again.
   */
  readonly claim: 'valid' | 'outdated' | 'void';
  readonly demotion: Demotion | undefined;
}

/** Ends a writer that has claimed the checkpoint before the destination's record had this epoch. */
type Abandon = (primaryEpoch: number, error: SyncerError) => void;

/**
 * Follows a destination that fails over. When the endpoints lead to its proven successor, this replaces
 * the checkpoint there with one that demands a comparison, and everything else proceeds as at any
 * start. A passive or paused instance does that too, since the active one may have been lost.
 */
export class SuccessionWatch {
  readonly #context: Context;
  readonly #poller: PairPoller;
  readonly #reader: OtherPairsReader;
  #demotion: Demotion | undefined;

  constructor(context: Context) {
    this.#context = context;
    this.#poller = new PairPoller(context, 'check for a failover of the destination');
    this.#reader = new OtherPairsReader(context.config.checkpointPrefix);
  }

  /** The ID of the cluster that has replaced the destination as its pair's primary, in hex. */
  get replacedBy(): string | undefined {
    return this.#demotion?.primary.toString(16);
  }

  start(abandon: Abandon): AsyncDisposable {
    let endpoints = this.#context.config.destEndpoints;
    return this.#poller.start(async signal => {
      const { config } = this.#context;
      // A failback has reversed the direction.
      if (config.destEndpoints !== endpoints) this.#poller.disconnect();
      endpoints = config.destEndpoints;
      const sourceId = await config.dataDir.clusterId();
      if (sourceId === undefined) return;
      const check = (client: EtcdClient): Promise<Standing> => this.follow(client, sourceId);
      const { primaryEpoch, claim, demotion } = await this.#poller
        .access(config)
        .use('destination', check, signal);
      if (demotion?.isStandby) abandon(Number.POSITIVE_INFINITY, notPrimaryError(demotion));
      else if (claim !== 'valid')
        abandon(primaryEpoch, new SyncerError('DEST_CHECKPOINT_OLDER', FAILED_OVER));
    }, POLL_MS);
  }

  /** True if the checkpoint waits for a claim after a succession. False if that cannot be found out soon. */
  async hasSuccessor(sourceId: bigint, signal: AbortSignal): Promise<boolean> {
    try {
      const limits = { deadlineMs: EARLY_TIMEOUT_MS };
      using client = await destinationCluster(this.#context).connect(limits);
      return (await orAborted(this.follow(client, sourceId), signal)).claim !== 'valid';
    } catch (error) {
      // The claim checks again, and reports the error.
      this.#context.logger.debug({ reason: errorText(error) }, 'could not check for a succession');
      return false;
    }
  }

  /** Throws DEST_NOT_PRIMARY if the destination has become another cluster's standby. */
  async beforeClaim(client: EtcdClient, sourceId: bigint): Promise<DestinationFacts> {
    const { primaryEpoch, claim, demotion } = await this.follow(client, sourceId);
    // The caller retries this.
    if (claim === 'outdated') throw new SyncerError('DEST_UNREACHABLE', FAILED_OVER);
    if (demotion?.isStandby) throw notPrimaryError(demotion);
    const filter = keyFilterOf(this.#context.config);
    // See KeyRestorer.
    const isWatching = primaryEpoch > 0 && filter.sharesKeys;
    const watches = isWatching ? filter.destinationPrefixes.length : undefined;
    return { primaryEpoch, isIndirect: await isIndirect(client), watches };
  }

  /** Replaces the checkpoint if a succession is due. */
  async follow(client: EtcdClient, sourceId: bigint): Promise<Standing> {
    const { config, logger } = this.#context;
    const pairs = await this.#reader.read(client, [sourceId]);
    const isShared = pairs.records.length + pairs.checkpoints.length > 0;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    const own = isShared ? await readOwn(client, key) : undefined;
    const formerId = await destinationCluster(this.#context).lastConfirmedId();
    const filter = keyFilterOf(config);
    const copier = { sourceId, filter: filterHash(filter), formerId };
    const succession = findSuccession(pairs, copier, own);
    // The clients of a promoted or rehearsing mirror own its keys, so there is nothing to compare.
    const isSettled = isOpened(own?.checkpoint) && succession?.base === own.checkpoint;
    const primaryEpoch = findPromotion(pairs)?.record.epoch ?? 0;
    if (succession !== undefined && !isSettled) {
      const target = { sourceId, key, revision: own?.revision ?? 0 };
      const isReplaced = await this.#replaceCheckpoint(client, target, succession);
      this.#demotion = undefined;
      return { primaryEpoch, claim: isReplaced ? 'void' : 'outdated', demotion: undefined };
    }
    // A passive or promoted instance makes no claim, which would record the new ID.
    if (own && formerId !== undefined && formerId !== pairs.clusterId && succeeds(pairs, formerId))
      await destinationCluster(this.#context).confirm(pairs.clusterId);
    const demotion = own && findDemotion(pairs, own, filter);
    if (demotion !== undefined && this.#demotion === undefined)
      logger.warn({ code: 'DEST_NOT_PRIMARY' }, notPrimaryError(demotion).message);
    this.#demotion = demotion;
    const isVoid = own?.checkpoint.writer === SUCCESSOR_WRITER && !isOpened(own.checkpoint);
    return { primaryEpoch, claim: isVoid ? 'void' : 'valid', demotion };
  }

  /** Returns false, and changes nothing, if the checkpoint has been written since `revision`. */
  async #replaceCheckpoint(
    client: EtcdClient,
    { sourceId, key, revision }: { sourceId: bigint; key: ByteString; revision: number },
    succession: Succession,
  ): Promise<boolean> {
    const { config, logger } = this.#context;
    const { record: stored, copy } = succession;
    const history = await config.dataDir.history.read();
    const source = config.source === 'raft' ? undefined : config.source;
    const checkpoint = checkpointAfter(succession, { clusterId: sourceId, source, history });
    const txn = new Writer();
    writeModCompare(txn, key, revision);
    writePutOp(txn, key, encodeCheckpoint(checkpoint), 0n);

    // The failover's grace would keep a lost instance active for minutes. A living one campaigns again.
    const election = leaderKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    const leader = await readKey(client, election);
    if (leader && toNumber(leader.create_revision) < stored.revision)
      writeDeleteOp(txn, election, ONE_KEY);

    const readLearner = (of: ByteString) => readKey(client, (of + LEARNER_SUFFIX) as ByteString);
    const found = (copy && (await readLearner(copy.key))) ?? (await readLearner(key));
    const destination = stored.record.primary;
    const learner = found && tryDecodeLearnerRecord(found.value ?? EMPTY_BYTES, destination);
    if (learner) {
      // The learner may have acknowledged more since that hand-over.
      const value = encodeLearnerRecord({ ...learner, destination, handOver: undefined });
      writePutOp(txn, (key + LEARNER_SUFFIX) as ByteString, value, 0n);
    }
    if (!(await client.txn(txn.finish())).succeeded) return false;
    logger.warn(
      { former: stored.record.standby.toString(16), cluster_id: destination.toString(16) },
      'the destination has a new primary: comparing the replicated keys there',
    );
    // If it stayed, it would stand in for a checkpoint that is deleted later.
    if (copy === undefined) return true;
    const removal = new Writer();
    writeDeleteOp(removal, copy.key, ONE_KEY);
    writeDeleteOp(removal, (copy.key + LEARNER_SUFFIX) as ByteString, ONE_KEY);
    await unlessDenied(client.txn(removal.finish()));
    return true;
  }
}

/**
 * Its position is one that the source has certainly reached. The mark says that the destination's data
 * is at no known position.
 */
function checkpointAfter(
  { base, record: { record, revision } }: Succession,
  { history, ...local }: Pick<Checkpoint, 'clusterId' | 'source'> & Pick<Policy, 'history'>,
): Checkpoint {
  const policy = { ...(base?.policy ?? INITIAL_POLICY), history };
  const start = { ...local, policy, index: 0, term: 0, revision: 1 };
  const hasLostResync = (history ?? 0) > (base?.policy.history ?? 0);
  const known = hasLostResync ? { ...base, ...start, known: undefined, diverged: undefined } : base;
  const stage = base?.stage ?? REPLICATING;
  const mark = { ...fullComparisonMark(undefined), succession: revision };
  return {
    ...(known ?? { ...start, hasOtherWriters: true }),
    writer: SUCCESSOR_WRITER,
    partsDone: 0,
    primaryEpoch: record.epoch,
    audited: undefined,
    stage: isOpened(base) ? stage : withSeedingMark(stage, mark),
  };
}

function notPrimaryError({ primary }: Demotion): SyncerError {
  return new SyncerError('DEST_NOT_PRIMARY', describeDemotion(primary.toString(16)));
}

/** Members that share a URL advertise a gateway's. */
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
