import { collectFindings, type Finding, ok, warning } from '../../../base/errors/finding.ts';
import { fromByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import { warnOfLogins } from './auth-check.ts';
import { awaitsPromotion, towardsStandby } from './find-standby.ts';
import { listRecords, requireRecords } from './record.ts';

/** Checks what `promote --standby-only` needs. It changes nothing, so an instance may be running. */
export function checkMirrorStandbyAccess(given: Context): Promise<readonly Finding[]> {
  return collectFindings('standby', async () => {
    const config = await towardsStandby(given);
    const cluster = destinationCluster({ ...given, config });
    using client = await cluster.connect({ expectsCheckpoint: true });
    const prefix = utf8ToByteString(config.checkpointPrefix);
    const records = requireRecords(await listRecords(client, prefix), prefix);
    // A promotion writes the checkpoint, which a user who can read it may still be denied.
    if (records.some(awaitsPromotion)) await client.testPuts([fromByteString(prefix)]);
    const endpoints = config.destEndpoints.join(', ');
    const access = ok('standby', `this host can log in at ${endpoints}, and read the checkpoint`);
    const problems = [
      records.some(({ rehearsal }) => rehearsal) &&
        warning(
          'role',
          'PROMOTE_INCONSISTENT',
          'a rehearsal is running: repeat this test after it',
        ),
      !records.some(awaitsPromotion) &&
        warning(
          'role',
          'DEST_PROMOTED',
          'this cluster has been promoted, and is not a standby now',
        ),
      ...(await warnOfLogins(client, config)),
    ];
    return [access, ...problems.filter(each => each !== false)];
  });
}
