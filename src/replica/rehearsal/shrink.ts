import { reclaimSpace } from '../../client-apps/free-quota.ts';
import { type AskGate, TestKeys } from '../../client-apps/test-keys.ts';
import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { databaseSizeFromMetrics } from '../../download/database-sizes.ts';
import type { MemberClient } from '../virtual-members/member-clients.ts';
import { namesOf } from '../standby-only/members.ts';

/*
 * etcd's client API compares each write with the size of the database that the member started with,
 * even after a snapshot has replaced it (v3rpc, NewQuotaKVServer). A member that is seeded while it is
 * full would therefore refuse all writes until it restarts, so the undo shrinks its file first.
 */

/** The largest --max-request-bytes that etcd recommends. */
const REQUEST_BYTES = 10 * 1024 ** 2;

/** Returns the responding members whose quota has no room for a large request. */
export async function findFull(members: readonly MemberClient[]): Promise<MemberClient[]> {
  const areFull = await Promise.allSettled(
    members.map(async ({ port }) => {
      const { bytes = 0, quotaBytes } = databaseSizeFromMetrics(await port.metrics()) ?? {};
      return (
        quotaBytes !== undefined && bytes > Math.max(quotaBytes - REQUEST_BYTES, quotaBytes / 2)
      );
    }),
  );
  return members.filter((_, i) => areFull[i]?.status === 'fulfilled' && areFull[i].value);
}

/** Discards the test's keys and all history. It needs a leader. Returns a warning if it fails. */
export async function shrink(
  askGate: AskGate,
  { config, logger }: Context,
  members: readonly MemberClient[],
  openRevision: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  const clients = members.map(member => member.client);
  const client = required(clients[0], 'a full member');
  const filter = keyFilterOf(config);
  const keys = new TestKeys({ client, filter, ownsKeys: true, openRevision, signal });
  let reason = "discarding the test's keys frees too little";
  try {
    // The standby's readers would see a key of the source vanish, so those go last.
    for (const by of ['create_revision', 'mod_revision'] as const) {
      await keys.discard(by, askGate);
      const permit = await askGate();
      if (permit === undefined) return undefined;
      await reclaimSpace(permit, clients, signal);
      if ((await findFull(members)).length === 0) return undefined;
    }
  } catch (error) {
    signal.throwIfAborted();
    reason = errorText(error);
  }
  const warning = `the standby was at its quota, and could not be shrunk (${reason}), ${adviseRestart(members)}`;
  logger.warn(warning);
  return warning;
}

export function describeLockedOut(full: readonly MemberClient[]): string {
  return `the standby is at its quota, and a failover cannot shrink it without a login, ${adviseRestart(full)}. Restoring the login before the failover avoids that`;
}

/** The size of a member that is down cannot be read, but it has had the same writes as the others. */
export function describeAbsent(
  absent: readonly Member[],
  areOthersFull: boolean,
): string | undefined {
  if (absent.length === 0) return undefined;
  const quota = areOthersFull
    ? 'the test has filled the quota, and'
    : 'if the test has filled its quota,';
  return `${quota} a member that is down during the failover will refuse writes: start ${namesOf(absent)}, restart it once it has caught up, and then disarm any NOSPACE alarm`;
}

function adviseRestart(full: readonly MemberClient[]): string {
  return `so it may refuse writes: restart ${namesOf(full.map(({ member }) => member))} afterwards, and then disarm any NOSPACE alarm`;
}
