import { startTask } from '../base/tasks.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { type Permit, requestPermit } from '../clusters/overwrite/gate.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import { Maintenance } from '../etcd/client/maintenance.ts';
import type { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import type { AskGate, TestKeys } from './test-keys.ts';

/** Above this share of the quota, writing every key again might not fit. */
export const TIGHT = 0.5;
const FILLED = "the rehearsal's test has filled the standby's quota";

export const WOULD_FREE_QUOTA = `${FILLED}: the promotion compacts its history and, if that frees too little, deletes the keys that were created during the rehearsal`;

/**
 * Makes a rehearsing standby writable when there is no copy to restore it from. It therefore keeps
 * the keys that the test has only changed. Returns a warning that says what it has done.
 *
 * @param clients together they reach every running member
 * @param testKeys undefined if they cannot be told from other keys
 * @param permit undefined if the standby does not prove that it is still in that rehearsal
 * @param rewritesKeys true if every key is written again next. bbolt then also copies the old values' pages
 */
export async function freeQuota(
  clients: readonly [EtcdClient, ...EtcdClient[]],
  testKeys: TestKeys | undefined,
  permit: Permit<'undo'> | undefined,
  { rewritesKeys = false } = {},
): Promise<string> {
  const status = await clients[0].status();
  const { header, dbSize, dbSizeQuota } = status;
  const target = { clusterId: toId(header?.cluster_id), hasAlarm: hasNoSpace(status) };
  const { permit: toCompact, objection } = requestPermit({ kind: 'full-standby', ...target });
  if (objection !== undefined) return `${FILLED}, but ${objection.reason}`;
  const roomy = targetBytes(toNumber(dbSize), Number(dbSizeQuota) || undefined);
  const wanted = rewritesKeys ? roomy / 2 : roomy;
  const isTight = (await reclaimSpace(toCompact, clients)) > wanted;
  const needsMore = isTight && testKeys !== undefined && permit !== undefined;
  // If the NOSPACE alarm is gone, another process has finished the promotion. New keys may then
  // belong to real clients, and must not be deleted.
  const askGate: AskGate = async () => ((await isFull(clients[0])) ? permit : undefined);
  if (needsMore) await shrinkTo(wanted, { clients, testKeys, keepsChanged: true, askGate });
  await disarm(clients[0]);
  const deleted = needsMore
    ? ", and the pair's keys that were created during the rehearsal were deleted"
    : '';
  return `${FILLED}, so its history was compacted${deleted}`;
}

/** Returns the size at which a full database has room again. */
export function targetBytes(fullBytes: number, quota: number | undefined): number {
  // A full database can be larger than its quota, so an unknown quota is assumed to be half that
  // size.
  return TIGHT * (quota ?? fullBytes / 2);
}

interface ShrinkOptions {
  readonly clients: readonly EtcdClient[];
  readonly testKeys: TestKeys;
  /** True if nothing could restore the keys that the test has only changed. */
  readonly keepsChanged: boolean;
  readonly askGate: AskGate;
  readonly signal?: AbortSignal;
}

/** Deletes the test's keys. Returns the database's size, or undefined if `askGate` has refused. */
export async function shrinkTo(
  target: number,
  options: ShrinkOptions,
): Promise<number | undefined> {
  const { clients, testKeys, keepsChanged, askGate, signal } = options;
  const discard = async (by: 'create_revision' | 'mod_revision'): Promise<number | undefined> => {
    await testKeys.discard(by, askGate);
    const permit = await askGate();
    return permit && (await reclaimSpace(permit, clients, signal));
  };
  const bytes = await discard('create_revision');
  if (bytes === undefined || bytes <= target || keepsChanged) return bytes;
  // Keys that the test has only changed also exist at the source, and the standby's readers would
  // see them disappear. So they are deleted only if deleting the test's new keys has freed too
  // little.
  return await discard('mod_revision');
}

export async function disarm(client: EtcdClient): Promise<void> {
  using maintenance = await Maintenance.connect(client);
  await maintenance.disarm();
}

export async function isFull(client: EtcdClient): Promise<boolean> {
  return hasNoSpace(await client.status());
}

function hasNoSpace({ errors }: pb.StatusResponse): boolean {
  return errors.some(text => text.includes('NOSPACE'));
}

/** Discards all history, and shrinks the members' files. Returns the size of the largest. */
export async function reclaimSpace(
  permit: Permit<'undo' | 'full-standby'>,
  clients: readonly EtcdClient[],
  signal = new AbortController().signal,
): Promise<number> {
  using _ = startTask('compacting and defragmenting the standby');
  let largest = 0;
  for (const client of clients) {
    using maintenance = await Maintenance.connect(client);
    await orAborted(maintenance.compact(permit), signal);
    largest = Math.max(largest, await orAborted(maintenance.defragment(), signal));
  }
  return largest;
}
