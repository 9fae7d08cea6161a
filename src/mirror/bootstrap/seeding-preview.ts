import type { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { retry } from '../../base/util/retry.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { visibleLeaseIds } from '../../etcd/client/leases.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { targetPages } from '../../etcd/paging/key-pages.ts';
import type { SeedingPreview } from '../../modes/commands.ts';
import type { Ownership } from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { authDifference } from '../../ownership/auth-difference.ts';
import type { ConfirmedState } from '../writer/leases/lease-recovery.ts';
import { difference } from '../writer/planner/difference.ts';
import { statePages } from '../writer/state-pages.ts';

const NO_KEY = '' as ByteString;

interface PreviewOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  readonly ownership: Pick<Ownership, 'keys'>;
  readonly withAuth: boolean;
  readonly state: ConfirmedState;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly onProgress: (compared: number, writes: number) => void;
}

/**
 * The dry run of `bootstrap`. Compares a snapshot with the destination, and counts the writes that
 * seeding would need to make the destination match it. Writes nothing.
 */
export async function previewSeeding(options: PreviewOptions): Promise<SeedingPreview> {
  const { client, filter, ownership, withAuth, state, logger, signal, onProgress } = options;
  const destinationPages = targetPages({
    client,
    filter,
    after: NO_KEY,
    keysOnly: false,
    retry: (what, attempt) => {
      const isPermanent = ({ code }: SyncerError): boolean => code !== 'DEST_UNREACHABLE';
      return retry(attempt, { logger, signal, what, isPermanent });
    },
  });
  let keys = 0;
  let puts = 0;
  let deletes = 0;
  const chunks = difference(
    destinationPages,
    statePages(state, filter, NO_KEY),
    () => ownership.keys,
  );
  for await (const { ops, compared } of chunks) {
    keys += compared;
    for (const [, op] of ops) {
      if (op.kind === 'put') puts += 1;
      else deletes += 1;
    }
    onProgress(keys, puts + deletes);
  }
  const destinationLeases = await visibleLeaseIds(client, () =>
    Array.from(state.leases(), ([id]) => id),
  );
  let leaseGrants = 0;
  for (const [id] of state.leases()) if (!destinationLeases.has(id)) leaseGrants += 1;
  const authChanges = withAuth
    ? authDifference(await readAuth(client), renamedAuth(state.auth, filter), NEW_AUTH_STATE).length
    : undefined;
  return { keys, puts, deletes, leaseGrants, authChanges };
}
