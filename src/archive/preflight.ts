import { isSourceAccessDenied } from '../base/errors/error-codes.ts';
import { toSyncerError } from '../base/errors/errors.ts';
import {
  collectFindings,
  type Finding,
  failed,
  ok,
  skipped,
  unknown,
} from '../base/errors/finding.ts';
import { isDryRun } from '../base/util/dry-run.ts';
import { withTimeout } from '../base/util/pause.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import { openStore } from '../history/archive/stores/open-store.ts';
import { probeStore } from '../history/archive/stores/probe.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';

const PROBE_MS = 30_000;

/** The checks that --archive adds to those of any service. The service tests its store itself. */
export async function* archivePreflight(options: SourcePreflightOptions): AsyncGenerator<Finding> {
  const { config, isStandalone } = options;
  const { archive: url } = config;
  if (url === undefined) return;
  if (config.source === 'watch') yield await checkRoot(options);
  if (isStandalone) yield* await collectFindings('archive store', () => checkStore(url, options));
}

async function checkStore(
  url: string,
  { config, signal }: SourcePreflightOptions,
): Promise<Finding> {
  if (isDryRun()) return skipped('archive store', 'a dry run writes no test object');
  using store = await openStore({ url, endpoint: config.archiveEndpoint });
  const { allowsDeletes } = await probeStore(store, withTimeout(signal, PROBE_MS));
  const deletes = allowsDeletes ? '' : ', and refuses deletes, so only its own rules expire them';
  return ok('archive store', `${url} creates each object only once${deletes}`);
}

/** Only root may take a snapshot or list the users, and the list costs the primary less. */
async function checkRoot(options: SourcePreflightOptions): Promise<Finding> {
  const check = 'source rights';
  using client = await sourceCluster(options).connect();
  try {
    await client.userNames();
    return ok(check, "the source user may take snapshots for the archive's bases");
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (!isSourceAccessDenied(code)) return unknown(check, message);
    const text = "an archive's bases are snapshots, for which --source-user needs the root role";
    return failed(check, code, text);
  }
}
