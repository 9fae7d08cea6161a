import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { collectFindings, type Finding } from '../../base/errors/finding.ts';
import { findLoop } from '../../checkpoint/upstream.ts';
import { requireListenerCertificates, requireMirrorOptions } from '../../config/required.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { isWriteFence } from '../../etcd/client/write-fence.ts';
import { checkDisk, checkSaveSpace } from '../../preflight/host.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import {
  checkDestinationHealth,
  checkDestinationRevision,
  checkRequestLimits,
} from '../preflight/destination.ts';
import type { SourcePreflight } from '../source-api/source.ts';
import { findPairs } from '../writer/auth/other-pairs.ts';
import type { Pair } from './pair.ts';

/** Returns a blocker for each cluster at which the user lacks the root role. */
export async function checkRoot({ old, promoted }: Pair): Promise<readonly string[]> {
  const blockers: string[] = [];
  for (const { client, clusterId } of [old, promoted]) {
    try {
      await client.requireRoot();
    } catch (error) {
      const { code } = toSyncerError(error);
      if (!isSourceAccessDenied(code) && code !== 'DEST_PERMISSION') throw error;
      const flag = code === 'DEST_PERMISSION' ? '--dest-user' : '--source-user';
      blockers.push(`${flag} needs the root role at cluster ${clusterId.toString(16)}`);
    }
  }
  return blockers;
}

/** Checks that the old source can be saved, and then written. */
export async function checkOldSource(pair: Pair): Promise<readonly Finding[]> {
  const { old, promoted, reverse } = pair;
  const { config } = reverse;
  return await collectFindings('old primary', async () => [
    ...(await checkDisk(config)),
    await checkSaveSpace(config, toNumber((await old.client.status()).dbSize)),
    await checkDestinationHealth(config, old.client, undefined, isWriteFence),
    await checkDestinationRevision(config, promoted.client, old.client),
    ...(await checkRequestLimits(config, promoted.client, old.client)),
  ]);
}

/** Checks that the promoted cluster can be the source of an instance with an empty data directory. */
export async function checkNewSource(
  { reverse }: Pair,
  preflight: SourcePreflight,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  return await collectFindings('promoted cluster', async () => {
    const { dataDir } = reverse.config;
    const unused = new DataDir(dataDir.failbackFolder(new Date()), dataDir.root);
    const config = { ...reverse.config, dataDir: unused };
    requireMirrorOptions(config);
    requireListenerCertificates(config);
    const findings: Finding[] = [];
    for await (const finding of preflight({ ...reverse, config, signal, isStandalone: false }))
      findings.push(finding);
    return findings;
  });
}

/** Returns a blocker for each other pair that still replicates the old source to the promoted cluster. */
export async function checkLoops({ old, promoted }: Pair): Promise<readonly string[]> {
  return [...(await findPairs(promoted.client, old.clusterId))]
    .filter(([, checkpoint]) => findLoop([checkpoint], old.clusterId) !== undefined)
    .map(
      ([key]) =>
        `another pair replicates the old primary to the promoted cluster (checkpoint ${JSON.stringify(key)}), and the two would form a loop: promote that pair too. If it no longer runs, delete its checkpoint`,
    );
}
