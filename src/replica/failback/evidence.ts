import { errorText } from '../../base/errors/errors.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { FailbackEvidence } from '../../clusters/overwrite/evidence.ts';
import { type Permit, requestPermit } from '../../clusters/overwrite/gate.ts';
import { readHighestEpoch } from '../../clusters/primary/highest-epoch.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import {
  adviseAfterLateSwitchover,
  adviseAfterReturn,
  LATE_SWITCHOVER,
  type Roles,
} from '../../clusters/primary/record.ts';
import { isLateSwitchover, isReturn } from '../../clusters/primary/review.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { OUTDATED_ACTION } from '../../server/status/verdict/outdated-verdict.ts';
import { formatId } from '../../transport/peer-http.ts';
import { failbackRefused } from '../core/admission.ts';
import { findWasLed, wasLedSince } from '../core/terms.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { openPeerClient, sourcePeerSettings } from '../peer/peer-client.ts';
import { readKnownPromotion } from '../records/known-promotion.ts';
import {
  type RecordScope,
  readRecordedClusters,
  readRecordSummary,
} from '../records/leader-record.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import { importPromotionKey } from '../standby-only/promotion-key.ts';
import { OVERWRITE_ANYWAY } from './promoted.ts';

const KEEP_OLD_PRIMARY =
  'If clients use the old primary instead, stop etcd-syncer, run `etcd-syncer reset` at every instance, and start it again';

type RecordedClusters = Pick<RecordScope, 'source' | 'standby'>;

interface FailbackTarget {
  readonly plan: SwitchoverPlan;
  /** The configuration of the direction after the failback. */
  readonly nextConfig: Config;
  /** A term that the old source had when it was last known to be that; undefined if there is none. */
  readonly knownTerm: number | undefined;
  readonly signal: AbortSignal;
}

/** Throws FAILBACK_REFUSED if the guard objects, and another error if a cluster cannot be read. */
export async function guardFailback(
  context: Context,
  target: FailbackTarget,
  isConfirmed = false,
): Promise<Permit<'failback'>> {
  const evidence = await readFailbackEvidence(context, target);
  const { permit, objection } = requestPermit(evidence, isConfirmed);
  if (objection === undefined) return permit;
  if (!evidence.wasLed && isReturn(evidence.pair)) {
    const advice = adviseAfterReturn(formatId(target.plan.standby.clusterId));
    throw failbackRefused(`${objection.reason}. ${advice}`);
  }
  if (!evidence.wasLed && isLateSwitchover(evidence.pair)) {
    const { source, standby } = target.plan;
    const advice = adviseAfterLateSwitchover(
      formatId(standby.clusterId),
      formatId(source.clusterId),
    );
    throw failbackRefused(`${LATE_SWITCHOVER}. ${advice}`);
  }
  const remedy =
    objection.kind === 'unproven'
      ? `If no client depends on it, run ${OVERWRITE_ANYWAY}`
      : OUTDATED_ACTION;
  throw failbackRefused(`${objection.reason}. ${remedy}`);
}

/**
 * Throws FAILBACK_REFUSED unless the promoted cluster proves that it has the promotion's data.
 *
 * @param commonRevision 0 is the operator's word that the clusters need have nothing in common
 */
export async function guardPromotedData(
  context: Context,
  { plan, nextConfig, signal }: Omit<FailbackTarget, 'knownTerm'>,
  commonRevision: number | undefined,
): Promise<Permit<'promoted-data'>> {
  const { dataDir, checkpointPrefix } = context.config;
  const { clusterId } = plan.standby;
  const known = await readKnownPromotion(dataDir);
  if (known === undefined) throw failbackRefused(`${dataDir.standby} is missing or corrupt`);
  // A confirmation names the old source by its present ID, and `requireConfirmedIds` has asked for one.
  const promotion = { ...known, standby: plan.source.clusterId };
  using client = await sourceCluster({ ...context, config: nextConfig }).connect({ clusterId });
  const promoted = await orAborted(readClusterView(client, checkpointPrefix), signal);
  const highestEpoch = await readHighestEpoch(context);
  const evidence = { kind: 'promoted-data', promoted, promotion, highestEpoch } as const;
  const { permit, objection } = requestPermit(evidence, commonRevision === 0);
  if (objection === undefined) return permit;
  const remedy =
    objection.kind === 'unproven'
      ? `To overwrite it anyway, run ${OVERWRITE_ANYWAY}`
      : `${adviseConfirmation({ ...promotion, primary: clusterId })}. ${KEEP_OLD_PRIMARY}`;
  throw failbackRefused(
    `${objection.reason}. The old primary may have the only good copy. ${remedy}`,
  );
}

/**
 * An instance that has only been told of the promotion has no record of it, and the one that told it
 * may be lost. It then reads the promotion from the promoted cluster, as a new data directory does.
 * Throws FAILBACK_REFUSED if that has none either.
 */
export async function requireRecordedClusters(
  context: Context,
  promotedPorts: ClientPortsOptions,
  ids: Roles,
): Promise<RecordedClusters> {
  const path = context.config.dataDir.standby;
  const recorded = await readRecordedClusters(path);
  if (recorded !== undefined) return recorded;
  if (await importPromotionKey(context, promotedPorts, ids.standby))
    return { source: ids.standby, standby: ids.primary };
  throw failbackRefused(
    `${path} is missing or corrupt, and no record of the promotion could be read at the promoted cluster. Under --ha, try another instance first. ${adviseConfirmation(ids)}. ${KEEP_OLD_PRIMARY}`,
  );
}

/** A restore gives a cluster a new ID. Throws FAILBACK_REFUSED unless the operator has confirmed the new pair. */
export async function requireConfirmedIds(
  context: Context,
  promotedPorts: ClientPortsOptions,
  recorded: RecordedClusters,
  ids: Roles,
  signal: AbortSignal,
): Promise<void> {
  const isPromotedNew = ids.primary !== recorded.standby;
  if (!isPromotedNew && ids.standby === recorded.source) return;
  const change = isPromotedNew
    ? describeNewId('promoted cluster', recorded.standby, ids.primary)
    : describeNewId('old primary', recorded.source, ids.standby);
  if (ids.primary === ids.standby)
    throw failbackRefused(`${change}, the ${isPromotedNew ? 'old primary' : 'promoted one'}`);
  const read = (client: EtcdClient) => readClusterView(client, context.config.checkpointPrefix);
  const view = await readAtAnyMember(context, promotedPorts, read, signal).catch(
    (error: unknown) => {
      throw failbackRefused(
        `${change}, and the promoted cluster cannot be read: ${errorText(error)}`,
      );
    },
  );
  if (findOwnRecord(view, ids.standby) === undefined)
    throw failbackRefused(`${change}. ${adviseConfirmation(ids)}. ${KEEP_OLD_PRIMARY}`);
}

function describeNewId(side: string, former: bigint, current: bigint): string {
  return `the ${side} was cluster ${formatId(former)}, but its URLs now lead to cluster ${formatId(current)}`;
}

function adviseConfirmation({ primary, standby }: Roles): string {
  return `Only if cluster ${formatId(primary)} has the data that clients need, run \`etcd-syncer promote --confirm-primary=${formatId(primary)} --cluster-id=${formatId(standby)}\` and repeat the command`;
}

/** Asks both clusters which is the primary, for the guard. Throws unless both have a leader. */
async function readFailbackEvidence(
  context: Context,
  { plan, nextConfig, knownTerm, signal }: FailbackTarget,
): Promise<FailbackEvidence> {
  const { config, logger } = context;
  using peers = await openPeerClient(sourcePeerSettings(config), logger);
  using promoted = await sourceCluster({ ...context, config: nextConfig }).connect({
    clusterId: plan.standby.clusterId,
  });
  const ports = { members: plan.source.real, http: peers.http, peerTls: peers.tls, isSource: true };
  const readOld = (client: EtcdClient) =>
    Promise.all([readClusterView(client, config.checkpointPrefix), readHeader(client, FROM_KEY)]);
  const [[source, { term }], destination] = await Promise.all([
    readAtAnyMember(context, ports, readOld, signal),
    orAborted(readClusterView(promoted, config.checkpointPrefix), signal),
  ]);
  const wasLed = knownTerm ? wasLedSince(knownTerm, term) : undefined;
  const { lastTerm } = (await readRecordSummary(config.dataDir.standby)) ?? {};
  const wasPromotedLed = findWasLed(lastTerm, destination.term);
  return { kind: 'failback', pair: { source, destination }, wasLed, wasPromotedLed };
}
