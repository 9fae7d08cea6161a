import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import {
  InheritedLeases,
  type RehearsalProof,
} from '../../clusters/inherited-leases/inherited-leases.ts';
import { pollSource } from '../../clusters/inherited-leases/poll-source.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { openStandbyClient } from '../membership/standby-client.ts';
import { readGrantedLeases } from '../promote/granted-leases.ts';
import { promotionKeyOf, tryDecodePromotionKey } from '../records/promotion-key.ts';
import type { UndoRecord } from '../records/undo-record.ts';

/** Without the promotion key, each check asks all members. */
const RECHECK_MS = 10_000;

interface LeaseOptions {
  readonly source: SourceAccess;
  readonly storage: Storage;
  readonly record: () => UndoRecord | undefined;
  /** Only a source that the log follows is known to have the same history. */
  readonly isFollowing: () => boolean;
  readonly isOutdated: () => Promise<boolean>;
}

/** The inherited leases are those of the standby that the base or the log has too. */
export function inheritedLeases(context: Context, options: LeaseOptions): InheritedLeases {
  const { source, storage, record, isFollowing } = options;
  const findEnded = pollSource(async () => required(source.client, "the source's client"));
  return new InheritedLeases({
    connect: () => openStandbyClient(context),
    list: async client => {
      const present = new Set(await leaseIds(client));
      if (present.size === 0) return present;
      return (await readGrantedLeases(storage, id => present.has(id)))?.keys();
    },
    findEnded: async alive => (isFollowing() ? await findEnded(alive) : []),
    prove: proverOf(context, options),
    // No lease expires behind the fence, and a later keepalive would be forwarded to the source.
    isSuspended: () => (record()?.pending?.step ?? 'adopting') !== 'adopting',
    logger: context.logger,
  });
}

function proverOf(
  { config }: Context,
  { record, isOutdated }: LeaseOptions,
): (client: EtcdClient) => Promise<RehearsalProof> {
  let isOver = false;
  let recheckMs = 0;
  return async client => {
    const { kvs } = await client.range({ key: promotionKeyOf(config) });
    const key = tryDecodePromotionKey(kvs[0]?.value ?? EMPTY_BYTES);
    if (key?.kind === 'rehearsal' && key.startedMs === record()?.rehearsal?.startedMs)
      return 'proven';
    if (performance.now() >= recheckMs) {
      isOver = await isOutdated();
      recheckMs = performance.now() + RECHECK_MS;
    }
    return isOver ? 'over' : 'unproven';
  };
}
