import type { Logger } from '../../base/logger.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { revokeLease } from '../../etcd/client/leases.ts';
import type { Promoted } from '../writer/types.ts';
import type { PromotedCheckpoint, PromotedMark } from './promoted-mark.ts';
import { keepThroughGrace, type SettleOptions, settleLeases } from './settle-leases.ts';
import { grantedMs } from './witness.ts';

interface SettlePromotedOptions
  extends Pick<
    SettleOptions,
    'own' | 'ownsKeys' | 'floorSeconds' | 'retry' | 'onProgress' | 'signal'
  > {
  readonly client: EtcdClient;
  readonly mark: PromotedMark;
  /** What the mark says. */
  readonly promoted: Promoted;
  /** When this process let clients in, by `performance.now`; undefined = another one did. */
  readonly openedMs: number | undefined;
  /** Returns the source's leases that this pair needs. */
  readonly leases: () => SettleOptions['leases'];
  readonly logger: Logger;
}

/**
 * The last step of a cut-over, after clients were let in: settles the leases, and notes that in the mark, which it
 * returns. Errors: permanent ones of the client; the signal's reason.
 */
export async function settlePromoted(options: SettlePromotedOptions): Promise<PromotedCheckpoint> {
  const { client, mark, promoted, own, retry, onProgress, logger, signal } = options;
  const { leaseGrace, witness } = promoted;
  const openMs = options.openedMs ?? (await openedBefore(options));
  if (openMs === undefined) {
    logger.warn(
      'nothing tells when clients were let in: leases without an owner run out by themselves',
    );
  }
  const settling = settleLeases({
    ...options,
    leases: openMs === undefined ? [] : options.leases(),
    graceSeconds: leaseGrace,
    openMs: openMs ?? 0,
    now,
  });
  const [counts] = await Promise.all([
    settling,
    keepThroughGrace(own, leaseGrace, client, logger, signal),
  ]);
  onProgress(counts);
  logger.info({ ...counts }, 'settled the leases');
  const settled = await retry('note that leases are settled', () =>
    mark.change({ areLeasesSettled: true, witness: undefined }),
  );
  if (witness !== undefined) await retry('revoke a lease', () => revokeLease(client, witness));
  return settled;
}

/**
 * Finds out from the witness lease when another process, perhaps on another host, let clients in. The wall clock is not
 * used: it could make live leases seem abandoned.
 */
async function openedBefore(options: SettlePromotedOptions): Promise<number | undefined> {
  const { client, promoted, retry, signal } = options;
  const { witness } = promoted;
  if (witness === undefined) return undefined;
  return await retry('ask when clients were let in', () => grantedMs(client, witness, now, signal));
}

function now(): number {
  return performance.now();
}
