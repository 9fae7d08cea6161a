import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Context } from '../../config/context.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { SNAPSHOT_FILE } from '../../storage/saves/summary.ts';
import type { PromotionToUndo } from '../records/undo-record.ts';

/**
 * For a rehearsal that ends with a snapshot of the source, as after a lost data directory. Returns a
 * warning unless the learner shows that the source was neither restored nor forced.
 *
 * @param folder the save of the standby's data, if there is one
 */
export async function doubtSourceData(
  context: Pick<Context, 'config' | 'logger'>,
  { learner }: Pick<PromotionToUndo, 'learner'>,
  folder: string | undefined,
): Promise<string | undefined> {
  if (learner !== 0n && (await isAccountedFor(context, learner))) return undefined;
  const fate = learner === 0n ? 'is not recorded' : 'was removed';
  const text = `the learner from before the rehearsal ${fate}, so nothing shows whether the primary has lost writes since, as after a restore or --force-new-cluster`;
  const file = folder && join(folder, SNAPSHOT_FILE);
  return file && existsSync(file) ? `${text}. The standby's former data is in ${file}` : text;
}

async function isAccountedFor(
  { config: { dataDir }, logger }: Pick<Context, 'config' | 'logger'>,
  learnerId: bigint,
): Promise<boolean> {
  const { memberId = learnerId } = (await dataDir.identity.read()) ?? {};
  return memberId === learnerId || (await new ReplacedLearners(dataDir, logger).has(learnerId));
}
