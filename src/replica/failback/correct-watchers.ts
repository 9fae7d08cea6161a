import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { errorText } from '../../base/errors/errors.ts';
import { type ByteString, toByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { KeyRewriteEvidence } from '../../clusters/overwrite/evidence.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import type { SavedChanges } from '../../old-source/save.ts';
import {
  Budget,
  type MemberSize,
  type Rewrite,
  rewriteKeys,
} from '../../old-source/watchers/rewrite-key.ts';
import { addRewrites, readProvenRewrites } from '../../old-source/watchers/rewrites.ts';
import { skippingKey } from '../core/skip-revisions.ts';

const BATCH_KEYS = 1_024;

interface Correction {
  readonly promoted: EtcdClient;
  readonly evidence: KeyRewriteEvidence;
  readonly saved: SavedChanges;
  /** Where the service lists its own rewrites, which continue during the failback. */
  readonly journalFolder: string;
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
  { promoted, evidence, saved, journalFolder, readSizes, signal }: Correction,
): Promise<boolean> {
  if (!(await endsInSkippedRevisions(promoted, checkpointPrefix, saved))) return false;
  const writer = requirePermit(evidence, 'FAILBACK_FAILED').writer(promoted);
  const budget = new Budget(await readSizes());
  let isComplete = saved.compacted_revision === undefined;
  const fork = saved.evidence?.earliest_fork ?? 0;
  const earlier = await readProvenRewrites(saved.folder, fork);
  const isUntouched = (revision: number): boolean => revision <= fork || earlier.has(revision);
  const upTo = saved.revision;
  const options = { client: promoted, writer, upTo, budget, classOf: isUntouched, signal };
  // `undo --saved` must not take these for clients' writes, unless they hide one.
  const ofUntouched = new Set<number>();
  await using _ = {
    [Symbol.asyncDispose]: async () => {
      // The save has already warned if that list is unreadable.
      const ofService = await readProvenRewrites(journalFolder, fork).catch(() => []);
      const revisions = [...ofUntouched, ...ofService];
      if (revisions.length > 0) await addRewrites(saved.folder, fork, revisions);
    },
  };
  for await (let keys of changedKeys(saved, utf8ToByteString(checkpointPrefix))) {
    for (let attempt = 1; keys.length > 0; attempt += 1) {
      const results = new Map<ByteString, Rewrite>();
      await rewriteKeys(keys, options, results).finally(() => {
        for (const result of results.values()) {
          if (result.kind === 'withheld') isComplete = false;
          if (result.kind === 'rewritten' && isUntouched(result.previous))
            ofUntouched.add(result.revision);
        }
      });
      const overtaken = keys.filter(key => results.get(key)?.kind === 'overtaken');
      // The key that has overtaken a transaction is `newer` or `absent` in the next attempt.
      if (attempt > 1 && overtaken.length === keys.length) throw new Error('every rewrite failed');
      keys = overtaken;
    }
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

async function* changedKeys(
  { folder }: SavedChanges,
  ownPrefix: ByteString,
): AsyncGenerator<readonly ByteString[]> {
  await using input = createReadStream(join(folder, 'changes.jsonl'));
  const keys = new Set<ByteString>();
  for await (const line of createInterface({ input })) {
    const key = toByteString(Buffer.from(JSON.parse(line).key_base64, 'base64'));
    if (!key.startsWith(ownPrefix)) keys.add(key);
    if (keys.size < BATCH_KEYS) continue;
    yield [...keys];
    keys.clear();
  }
  yield [...keys];
}
