import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { errorText } from '../../base/errors/errors.ts';
import { type ByteString, toByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { KeyRewriteEvidence } from '../../clusters/overwrite/evidence.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import type { SavedChanges } from '../../old-source/save.ts';
import { Budget, type MemberSize, rewriteKey } from '../../old-source/watchers/rewrite-key.ts';
import { addRewrites, readProvenRewrites } from '../../old-source/watchers/rewrites.ts';
import { skippingKey } from '../core/skip-revisions.ts';

const BATCH_KEYS = 1_024;
const IN_FLIGHT = 16;

interface Correction {
  readonly promoted: EtcdClient;
  readonly evidence: KeyRewriteEvidence;
  readonly saved: SavedChanges;
  /** Of the promoted cluster's members that respond. */
  readonly readSizes: () => Promise<readonly MemberSize[]>;
  readonly signal: AbortSignal;
}

/**
 * After a failover with --skip-compaction, watches at the old source outlive the failback. They have
 * seen changes that the primary never had: above all, the expiry of every lease whose owner moved.
 * Rewriting those keys at the primary, with the same values and leases, sends them the truth. The
 * service has usually done that already, unless it has not seen the old source return.
 *
 * Idempotent. Returns false if the watchers need a restart instead. Rejects only if it is aborted.
 */
export async function correctWatchers(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  correction: Correction,
): Promise<boolean> {
  try {
    return await rewriteChangedKeys(config.checkpointPrefix, correction);
  } catch (error) {
    correction.signal.throwIfAborted();
    logger.warn({ reason: errorText(error) }, "could not update the old primary's watchers");
    return false;
  }
}

async function rewriteChangedKeys(
  checkpointPrefix: string,
  { promoted, evidence, saved, readSizes, signal }: Correction,
): Promise<boolean> {
  if (!(await endsInSkippedRevisions(promoted, checkpointPrefix, saved))) return false;
  const writer = requirePermit(evidence, 'FAILBACK_FAILED').writer(promoted);
  const budget = new Budget(await readSizes());
  const options = { client: promoted, writer, upTo: saved.revision, budget };
  let isComplete = saved.compacted_revision === undefined;
  const fork = saved.evidence?.earliest_fork ?? 0;
  const earlier = await readProvenRewrites(saved.folder, fork);
  // `undo --saved` must not take these for clients' writes, unless they hide one.
  const ofUntouched: number[] = [];
  await using _ = {
    [Symbol.asyncDispose]: async () => {
      if (ofUntouched.length > 0) await addRewrites(saved.folder, fork, ofUntouched);
    },
  };
  for await (const keys of changedKeys(saved)) {
    await inParallel(keys, IN_FLIGHT, async key => {
      signal.throwIfAborted();
      if (key.startsWith(utf8ToByteString(checkpointPrefix))) return;
      const result = await rewriteKey(key, options);
      if (result.kind === 'withheld') isComplete = false;
      if (result.kind === 'rewritten' && (result.previous <= fork || earlier.has(result.previous)))
        ofUntouched.push(result.revision);
    });
    if (budget.isExceeded) return false;
  }
  return isComplete;
}

/** True if a watch from the old source's last revision gets every write since the failover. */
export async function endsInSkippedRevisions(
  promoted: EtcdClient,
  checkpointPrefix: string,
  saved: Pick<SavedChanges, 'revision' | 'common_revision'>,
): Promise<boolean> {
  // --standby-only uses the first revision for its own key.
  const revision = Math.max(saved.revision + 1, saved.common_revision + 2);
  try {
    return (await promoted.range({ key: skippingKey(checkpointPrefix), revision })).kvs.length > 0;
  } catch (error) {
    if (isEtcdError(error, 'has been compacted') || isEtcdError(error, 'is a future revision'))
      return false;
    throw error;
  }
}

async function* changedKeys({ folder }: SavedChanges): AsyncGenerator<readonly ByteString[]> {
  await using input = createReadStream(join(folder, 'changes.jsonl'));
  const keys = new Set<ByteString>();
  for await (const line of createInterface({ input })) {
    keys.add(toByteString(Buffer.from(JSON.parse(line).key_base64, 'base64')));
    if (keys.size < BATCH_KEYS) continue;
    yield [...keys];
    keys.clear();
  }
  yield [...keys];
}
