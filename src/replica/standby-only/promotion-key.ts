import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { ClusterView } from '../../clusters/primary/decide.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { hasUrl } from '../../learner/membership/source-members.ts';
import { isSameEndReason } from '../core/end-reason.ts';
import { leadershipOf } from '../core/terms.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from '../peer/client-ports.ts';
import { readRecordedClusters, readRecordSummary, writeRecord } from '../records/leader-record.ts';
import { storePromotionFacts } from '../records/promotion-facts.ts';
import { decodePromotionKey, type PromotionKey, promotionKeyOf } from '../records/promotion-key.ts';

/*
 * `promote --standby-only` has no data directory, so it leaves what a failback needs in a key of the
 * promoted cluster. The failback deletes it, so that it cannot pass for a later promotion's. After any
 * other promotion, the primary record stands in for that key.
 */

const READ_TIMEOUT_MS = 10_000;

/** Returns undefined if the cluster has no such key of its own, or it cannot be read. */
export async function readPromotionKey(
  context: Context,
  options: ClientPortsOptions,
): Promise<PromotionKey | undefined> {
  using ports = new ClientPorts(context, options);
  const key = promotionKeyOf(context.config);
  const readAt = async (member: Member): ReturnType<EtcdClient['range']> =>
    await tryEachPort(await ports.findFor(member), client => client.range({ key }));
  try {
    const { header, kvs } = await Promise.any(options.members.map(readAt));
    const value = kvs[0]?.value;
    const record = value && decodePromotionKey(value);
    return record?.standby === toId(header?.cluster_id) ? record : undefined;
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, `could not read ${key} at the standby`);
    return undefined;
  }
}

/** Like `readPromotionKey`, but also accepts a primary record that names the cluster. */
export async function findPromotion(
  context: Context,
  options: ClientPortsOptions,
  source: bigint,
): Promise<PromotionKey | undefined> {
  const key = await readPromotionKey(context, options);
  if (key?.source === source) return key;
  if (key?.kind === 'rehearsal') return undefined;
  const view = await readView(context, options);
  const record = view && findOwnRecord(view, source);
  // A mirror's promotion has a record too, but leaves the raft term low.
  const wasReplica = leadershipOf(view?.term ?? 0) > 1 || record?.cause === 'confirmation';
  if (record === undefined || !wasReplica) return undefined;
  return {
    kind: 'promotion',
    source,
    standby: record.primary,
    promotedAt: new Date(Math.min(record.epoch, Date.now())).toISOString(),
    commonRevision: record.commonRevision ?? 0,
    virtualUrls: [],
  };
}

/** Returns undefined if no member can be read. */
export async function readView(
  context: Context,
  options: ClientPortsOptions,
): Promise<ClusterView | undefined> {
  const { config, logger } = context;
  const read = (client: EtcdClient) => readClusterView(client, config.checkpointPrefix);
  try {
    return await readAtAnyMember(context, options, read, AbortSignal.timeout(READ_TIMEOUT_MS));
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not read the primary record');
    return undefined;
  }
}

/**
 * Copies the key into the data directory, as if this instance had promoted the standby, or had
 * rehearsed that. Returns false if there is none for this source.
 */
export async function importPromotionKey(
  context: Context,
  options: ClientPortsOptions,
  source: bigint,
): Promise<boolean> {
  const record = await findPromotion(context, options, source);
  if (record === undefined) return false;
  const { standby, commonRevision, openRevision, virtualUrls, earlierUndos } = record;
  const path = context.config.dataDir.standby;
  const isKnown = (await readRecordedClusters(path))?.standby === standby;
  const known = isKnown ? await readRecordSummary(path) : undefined;
  const end = record.kind === 'rehearsal' && { ended: 0, rehearsalMs: record.startedMs };
  if (!isKnown || (end && !isSameEndReason(record, known?.endReason)))
    await writeRecord(
      path,
      { source, standby, learner: known?.learner ?? 0n, members: known?.members ?? [] },
      { term: 0, places: undefined, ...end },
    );
  // A new data directory may be on another host, where the old URLs do not lead.
  const isSameHost = (await context.config.dataDir.identity.read()) !== undefined;
  // An instance that has only been passive has no identity, and may have too few URLs for an undo.
  const ownUrls = standbyAdvertiseUrls(context.config);
  const needsOthersUrls =
    ownUrls.length <= options.members.length && virtualUrls.some(url => hasUrl(ownUrls, url));
  const keepsUrls =
    virtualUrls.length > 0 && (isSameHost || (context.config.ha && needsOthersUrls));
  await storePromotionFacts(context, stored => ({
    ...(keepsUrls && { virtualUrls }),
    ...(commonRevision > 0 && {
      commonRevision: Math.max(0, commonRevision - (stored.uncommittedEntries ?? 0)),
    }),
    openRevision,
    ...stored,
    earlierUndos,
  }));
  return true;
}

/** Writes nothing unless the key exists. */
export async function deletePromotionKey(client: EtcdClient, config: Config): Promise<void> {
  const key = promotionKeyOf(config);
  if ((await client.range({ key })).kvs.length > 0) await client.deleteRange({ key });
}
