import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { keyRecordOf } from '../../etcd/client/read-key.ts';
import { type Intervals, includes, selectsWrite } from '../../history/selection.ts';
import { type KnownWrite, type PlanOptions, RevertPlan } from '../../history/undo/plan.ts';
import { readHistory } from '../../old-source/read-history.ts';
import type { LiveCluster } from './live-cluster.ts';

/** Each costs a round trip, so the history is quicker for more. */
const MAX_SELECTED = 256;

interface ListedWrite extends Pick<KnownWrite, 'key' | 'revision'> {
  readonly isPut: boolean;
  readonly isSelected: boolean;
}

/**
 * Plans the undo of a few recent writes from the source's own revisions, at a cost that does not
 * depend on its size. Returns undefined if the history must be replayed.
 *
 * The caller guarantees that the span is being recorded from this cluster now, so that a revision
 * means the same in both. The plan has no `leaseTtls`.
 */
export async function planFromCluster(
  client: EtcdClient,
  { revision: upTo = 0, context }: LiveCluster,
  options: PlanOptions,
): Promise<RevertPlan | undefined> {
  const { revisions, times, users } = options.selection;
  if (revisions === undefined || revisions.to > upTo) return undefined;
  if (times || users || options.checkpointKeys?.length) return undefined;
  try {
    if (await mayHaveAuthChanges(client, options)) return undefined;
    const writes = await listWrites(client, revisions, upTo, options);
    return writes && (await RevertPlan.of(options, withRecords(client, writes, options), upTo));
  } catch (error) {
    if (options.workspace.signal.aborted || !(error instanceof SyncerError)) throw error;
    const reason = error.message;
    context.logger.debug({ reason }, "could not read the cluster's revisions, using the history");
    return undefined;
  }
}

/** A plan warns of changes to users and roles, and only the log tells when they were made. */
async function mayHaveAuthChanges(
  client: EtcdClient,
  { span: [part] }: PlanOptions,
): Promise<boolean> {
  const before = await part?.timeline.authAt?.(part.base);
  if (before === undefined) return true;
  const now = await client.authStatus();
  return now?.revision !== before.revision || now.enabled !== before.enabled;
}

/** Returns the selected writes, and the later ones to their keys. */
async function listWrites(
  client: EtcdClient,
  revisions: Intervals,
  upTo: number,
  { selection, workspace: { signal } }: PlanOptions,
): Promise<ListedWrite[] | undefined> {
  const after = revisions.from - 1;
  using task = startTask("reading the cluster's recent writes", 'revisions', upTo - after);
  const writes: ListedWrite[] = [];
  const keys = new Set<ByteString>();
  let selected = 0;
  const isComplete = await readHistory(client, { after, upTo, signal }, changes => {
    for (const { key, revision, value } of changes) {
      const isSelected =
        includes(revisions, revision) &&
        selectsWrite(selection, { key, record: value && { value } });
      if (isSelected) selected += 1;
      if (selected > MAX_SELECTED) return;
      if (isSelected) keys.add(key);
      if (keys.has(key)) writes.push({ key, revision, isPut: value !== undefined, isSelected });
      task.report(revision - after);
    }
  });
  return isComplete && selected <= MAX_SELECTED ? writes : undefined;
}

/** A watch with previous values would make the member read those of all other writes too. */
async function* withRecords(
  client: EtcdClient,
  writes: readonly ListedWrite[],
  { workspace }: PlanOptions,
): AsyncGenerator<KnownWrite> {
  using task = startTask('reading the previous values', 'keys', writes.length);
  for (const { key, revision, isPut, isSelected } of writes) {
    workspace.signal.throwIfAborted();
    const [previous, record] = await Promise.all([
      isSelected ? readAt(client, key, revision - 1) : undefined,
      isSelected && isPut ? readAt(client, key, revision) : undefined,
    ]);
    yield { key, revision, selected: isSelected ? { previous, record } : undefined };
    task.advance();
  }
}

async function readAt(
  client: EtcdClient,
  key: ByteString,
  revision: number,
): Promise<KeyRecord | undefined> {
  const [kv] = (await client.range({ key: fromByteString(key), revision })).kvs;
  return kv && keyRecordOf(kv);
}
