import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Context } from '../../config/context.ts';
import { assumedQuota } from '../../download/transfer-limit.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { ownershipOf } from '../../ownership/ownership.ts';
import { findKeys } from '../audit/leftovers.ts';
import type { Usage } from './history-budget.ts';
import { readQuota } from './read-quota.ts';

/* The steps of --compact-standby that are the same before and after a promotion. */

export const POLL_MS = 1_000;
export const RETRY_MS = 30_000;
/** Before etcd 3.6, reading the quota means fetching all of a member's metrics. */
const QUOTA_MS = 60_000;

/** Reads how much of its quota the context's destination uses. */
export class UsageReader {
  readonly #context: Context;
  #quota: { readonly bytes: number | undefined; readonly atMs: number } | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  async read(client: EtcdClient): Promise<Usage> {
    const status = await client.status();
    const atMs = performance.now();
    if (this.#quota === undefined || atMs - this.#quota.atMs >= QUOTA_MS)
      this.#quota = { bytes: await readQuota(this.#context, status), atMs };
    const bytes = toNumber(status.dbSizeInUse);
    const quotaBytes = assumedQuota({ bytes, quotaBytes: this.#quota.bytes });
    return { revision: toNumber(status.header?.revision), bytes, quotaBytes };
  }
}

/** A compaction covers the whole cluster, so it would take another tenant's history too. */
export async function findOtherTenant(
  client: EtcdClient,
  filter: KeyFilter,
  checkpoint: Checkpoint | undefined,
): Promise<string | undefined> {
  if (!ownershipOf(filter, checkpoint).keys)
    return "--on-nonempty=merge keeps other writers' keys there";
  if (filter.isIdentity) return undefined;
  const isForeign = (key: ByteString): boolean =>
    !(filter.isTarget(key) || key.startsWith(filter.checkpointPrefix));
  const [key] = await findKeys(client, ['' as ByteString], isForeign);
  return key && describeForeignKey(key);
}

export function describeForeignKey(key: ByteString): string {
  return `it has keys that are not replicated, such as ${quote(key)}`;
}
