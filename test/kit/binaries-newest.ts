import { compareVersions, hasGoModule, isRelease, minorVersionOf } from './binaries-types.ts';
import { runCommand } from './run-command.ts';

const MODULE = 'go.etcd.io/etcd/server/v3';
const TIMEOUT_MS = 120_000;

/**
 * Asks the Go module proxy for the newest release of each minor version, including minor versions
 * that etcd-syncer does not know yet. Throws if it finds none.
 */
export async function findNewestReleases(): Promise<string[]> {
  const listed = await runCommand('go', ['list', '-m', '-versions', MODULE], {
    env: { ...process.env, GOWORK: 'off' },
    timeoutMs: TIMEOUT_MS,
  });
  const releases = listed
    .split(/\s+/)
    .map(word => word.replace(/^v/, ''))
    .filter(version => isRelease(version) && hasGoModule(version))
    .sort(compareVersions);
  if (releases.length === 0) throw new Error(`Go lists no release of ${MODULE}`);
  return [...new Map(releases.map(version => [minorVersionOf(version), version])).values()];
}
