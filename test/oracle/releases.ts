import { NEWEST_KNOWN_RELEASES } from '../../src/apply/semantics.ts';
import { errorText } from '../../src/base/errors/errors.ts';
import { binariesFor } from '../kit/binaries.ts';
import { findNewestReleases } from '../kit/binaries-newest.ts';
import {
  compareVersions,
  type EtcdBinaries,
  hasGoModule,
  isRelease,
  minorVersionOf,
  WANTED_RELEASES,
} from '../kit/binaries-types.ts';

export interface Selection {
  readonly releases: readonly EtcdBinaries[];
  /** What could not be found or fetched, each with the reason. */
  readonly notRun: readonly string[];
}

/**
 * The releases of the test tiers, and the newest ones in the table of behaviors. Each of the latter
 * may cost a build, so only the oracle runs them.
 */
const DEFAULT_VERSIONS = [
  ...WANTED_RELEASES.map(({ version }) => version),
  ...NEWEST_KNOWN_RELEASES.filter(hasGoModule),
].sort(compareVersions);

/** @param line a minor version, any one release, or undefined for all default releases */
export async function selectReleases(line: string | undefined): Promise<Selection> {
  return await fetchAll(line !== undefined && isRelease(line) ? [line] : DEFAULT_VERSIONS, line);
}

/** Selects the newest releases that etcd has published, whether or not the table knows them. */
export async function selectNewestReleases(line: string | undefined): Promise<Selection> {
  return await findNewestReleases().then(
    versions => fetchAll(versions, line),
    error => ({ releases: [], notRun: [`the newest releases of etcd: ${oneLine(error)}`] }),
  );
}

async function fetchAll(versions: readonly string[], line: string | undefined): Promise<Selection> {
  const selected = versions.filter(
    version => line === undefined || line === version || line === minorVersionOf(version),
  );
  if (selected.length === 0) return { releases: [], notRun: [`etcd ${line}: no such release`] };
  // Two versions can share one substitute.
  const releases = new Map<string, EtcdBinaries>();
  const notRun: string[] = [];
  for (const version of selected) {
    await binariesFor(version).then(
      binaries => releases.set(binaries.version, binaries),
      error => notRun.push(oneLine(error)),
    );
  }
  return { releases: [...releases.values()], notRun };
}

function oneLine(error: unknown): string {
  return errorText(error).replaceAll('\n', '; ');
}
