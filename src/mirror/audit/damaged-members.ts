import type { Context } from '../../config/context.ts';
import { MEMBER_IDS } from '../../contract/status/check-result.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';

/** The IDs of the standby's members that `check` has found to differ. */
export function damagedMembersFile({ config, logger }: Context): Evidence<readonly string[]> {
  return evidenceFile(config.dataDir.evidence('damagedMembers'), MEMBER_IDS, logger);
}
