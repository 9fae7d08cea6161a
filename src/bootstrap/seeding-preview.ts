import { authDifference } from '../auth/auth-difference.ts';
import { targetPages } from '../destination/key-pages.ts';
import type { ConfirmedState } from '../destination/lease-recovery.ts';
import { difference } from '../destination/planner/difference.ts';
import type { KeyFilter } from '../destination/planner/filter.ts';
import { renamedAuth } from '../destination/planner/renamed-auth.ts';
import { statePages } from '../destination/state-pages.ts';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import { visibleLeaseIds } from '../etcd/leases.ts';
import { readAuth } from '../etcd/read-auth.ts';
import { NEW_AUTH_STATE } from '../model/auth.ts';
import type { ByteString } from '../model/bytes.ts';
import type { SyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { retry } from '../ops/retry.ts';

const NONE = '' as ByteString;

/** Counts of the changes that seeding would make at the destination. */
export interface SeedingPreview {
  /** Keys of the snapshot that are replicated. */
  readonly keys: number;
  readonly puts: number;
  readonly deletes: number;
  readonly leaseGrants: number;
  /** Changes of users and roles; undefined when they are left alone. */
  readonly authChanges: number | undefined;
}

interface PreviewOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  /** True when keys that only the destination has are kept. */
  readonly keepsForeign: boolean;
  readonly withAuth: boolean;
  readonly state: ConfirmedState;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly onProgress: (compared: number, writes: number) => void;
}

/**
 * Compares a snapshot with what the destination holds, and writes nothing. Errors: those of the client; the signal's
 * reason.
 */
export async function previewSeeding(options: PreviewOptions): Promise<SeedingPreview> {
  const { client, filter, keepsForeign, withAuth, state, logger, signal, onProgress } = options;
  const held = targetPages({
    client,
    filter,
    after: NONE,
    keysOnly: false,
    retry: (what, attempt) => {
      const isPermanent = ({ code }: SyncerError): boolean => code !== 'DEST_UNREACHABLE';
      return retry(attempt, { logger, signal, what, isPermanent });
    },
  });
  let keys = 0;
  let puts = 0;
  let deletes = 0;
  const pieces = difference(held, statePages(state, filter, NONE), () => !keepsForeign);
  for await (const { ops, compared } of pieces) {
    keys += compared;
    for (const [, op] of ops) {
      if (op.kind === 'put') puts += 1;
      else deletes += 1;
    }
    onProgress(keys, puts + deletes);
  }
  const there = await visibleLeaseIds(client, () => Array.from(state.leases(), ([id]) => id));
  let leaseGrants = 0;
  for (const [id] of state.leases()) if (!there.has(id)) leaseGrants += 1;
  const authChanges = withAuth
    ? authDifference(await readAuth(client), renamedAuth(state.auth, filter), NEW_AUTH_STATE).length
    : undefined;
  return { keys, puts, deletes, leaseGrants, authChanges };
}
