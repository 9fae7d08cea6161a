import {
  InheritedLeases,
  type RehearsalProof,
} from '../../client-apps/inherited-leases/inherited-leases.ts';
import { pollSource } from '../../client-apps/inherited-leases/poll-source.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { required } from '../../base/util/required.ts';
import { requestPermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { leaseIds, leaseTimes } from '../../etcd/client/leases.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { EXTENDED_TTL_SECONDS } from '../core/extend-leases.ts';
import { openVerifiedStandby } from '../observe/standby-client.ts';
import { readGrantedLeases } from '../promote/granted-leases.ts';
import { promotionKeyOf, tryDecodePromotionKey } from '../records/promotion-key.ts';
import type { UndoRecord } from '../records/undo-record.ts';
import type { Receiver } from './receiver.ts';

/** Without the promotion key, each check asks all members. */
const RECHECK_MS = 10_000;
const LOOKUPS_IN_FLIGHT = 64;
/** An election extends every lease a little, including the test's. */
const ELECTION_MARGIN_SECONDS = 120;
/** A leader that is stepping down reports centuries for every lease. */
const MAX_LEFT_SECONDS = EXTENDED_TTL_SECONDS + ELECTION_MARGIN_SECONDS;

interface LeaseOptions {
  readonly source: SourceAccess;
  readonly storage: Storage;
  readonly record: () => UndoRecord | undefined;
  /** Only a source that the log follows is known to have the same history. */
  readonly receiver: Pick<Receiver, 'isFollowing' | 'verifyHistory'>;
  readonly isOutdated: () => Promise<boolean>;
}

export function inheritedLeases(context: Context, options: LeaseOptions): InheritedLeases {
  const { source, storage, record, receiver } = options;
  const findEnded = pollSource(
    async () => required(source.client, "the source's client"),
    () => receiver.verifyHistory(),
  );
  return new InheritedLeases({
    connect: () =>
      openVerifiedStandby(context, required(record()?.promotion, 'the rehearsal').standby),
    list: client => listInherited(client, storage),
    findEnded: async alive => (receiver.isFollowing ? await findEnded(alive) : []),
    prove: proverOf(context, options),
    // No lease expires behind the fence, and a later keepalive would be forwarded to the source.
    isSuspended: () => (record()?.pending?.step ?? 'adopting') !== 'adopting',
    logger: context.logger,
  });
}

/** Returns the standby's leases that the base or the log has too, or that the rehearsal extended. */
async function listInherited(client: EtcdClient, storage: Storage): Promise<bigint[] | undefined> {
  const present = new Set(await leaseIds(client));
  if (present.size === 0) return [];
  const known = await readGrantedLeases(storage, id => present.has(id));
  if (known === undefined) return undefined;
  const inherited = [...known.keys()];
  // A base that is newer than the rehearsal lacks the leases that have ended since.
  const others = [...present].filter(id => !known.has(id));
  await inParallel(others, LOOKUPS_IN_FLIGHT, async id => {
    const { granted, left } = await leaseTimes(client, id);
    if (left > granted + ELECTION_MARGIN_SECONDS && left <= MAX_LEFT_SECONDS) inherited.push(id);
  });
  return inherited;
}

function proverOf(
  { config }: Context,
  { record, isOutdated }: LeaseOptions,
): (client: EtcdClient) => Promise<RehearsalProof> {
  let isOver = false;
  let recheckMs = 0;
  return async client => {
    const { header, kvs } = await client.range({ key: promotionKeyOf(config) });
    const key = tryDecodePromotionKey(kvs[0]?.value ?? EMPTY_BYTES);
    const isSame = key?.kind === 'rehearsal' && key.startedMs === record()?.rehearsal?.startedMs;
    const { permit } = requestPermit({
      kind: 'undo',
      clusterId: toId(header?.cluster_id),
      undoes: 'rehearsal',
      recordedPromotion: isSame ? 'same' : undefined,
    });
    if (permit !== undefined) return permit;
    if (performance.now() >= recheckMs) {
      isOver = await isOutdated();
      recheckMs = performance.now() + RECHECK_MS;
    }
    return isOver ? 'over' : 'unproven';
  };
}
