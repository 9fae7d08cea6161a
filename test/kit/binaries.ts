import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { errorText } from '../../src/base/errors/errors.ts';
import { isSupported } from '../../src/etcd/client/supported-releases.ts';
import { fetchFromDebian } from './binaries-debian.ts';
import { buildWithGo } from './binaries-go.ts';
import {
  ARCH_ENV,
  compareVersions,
  type EtcdBinaries,
  type Fetched,
  hasGoModule,
  isRelease,
  minorVersionOf,
  progress,
  WANTED_RELEASES,
  type WantedRelease,
} from './binaries-types.ts';
import { withBuildLock } from './build-lock.ts';
import { runCommand } from './run-command.ts';
import { TIER } from './tiers.ts';

/** Debian packages this release, so it needs no compiler even if GitHub is unreachable. */
const PREFERRED_VERSION = '3.5.30';

/** The binaries of a wanted release, or the reason why they are unavailable. */
export type ReleaseResult =
  | { readonly wanted: WantedRelease; readonly binaries: EtcdBinaries }
  | { readonly wanted: WantedRelease; readonly reason: string };

/** Binaries found on the machine that are not yet matched to a release. */
type Found = readonly EtcdBinaries[];

/** What to do if no way of obtaining etcd worked. */
export const HOW_TO_PROVIDE_ETCD =
  "Set ETCD_DOWNLOAD_URL to a mirror of etcd's releases, HTTPS_PROXY to your proxy, or ETCD_BIN_DIR to a directory with etcd and etcdctl.";

/** The cache of downloaded and built binaries, with one directory per version. */
export function cacheFolder(): string {
  const base = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');
  return join(base, 'etcd-syncer', 'etcd');
}

let allResults: Promise<readonly ReleaseResult[]> | undefined;

/**
 * Obtains every wanted release from `ETCD_BIN_DIR`, the `PATH`, the cache, etcd's release archives,
 * Debian packages or the Go module, in that order. An unavailable release is returned with the
 * reason, but an invalid `ETCD_DOWNLOAD_URL` throws. Runs once per process.
 */
export function ensureAllBinaries(): Promise<readonly ReleaseResult[]> {
  allResults ??= ensureEach();
  return allResults;
}

/**
 * Returns the binaries for a version (`3.5.30`), or for the latest wanted patch of a minor version
 * (`3.5`). Another patch may be substituted for a wanted release, but never for any other. Throws
 * with the reason if none is available.
 */
export async function binariesFor(versionOrMinor: string): Promise<EtcdBinaries> {
  const matching = WANTED_RELEASES.filter(
    wanted => wanted.version === versionOrMinor || wanted.line === versionOrMinor,
  );
  const wanted = matching.at(-1) ?? otherRelease(versionOrMinor);
  const result = await ensureRelease(wanted);
  if ('reason' in result) throw new Error(`etcd ${versionOrMinor}: ${result.reason}`);
  return result.binaries;
}

function otherRelease(version: string): WantedRelease {
  if (!isRelease(version)) throw new Error(`etcd ${version} is not a wanted release`);
  const line = minorVersionOf(version);
  return { line, version, debianSuites: [], goModule: hasGoModule(version) };
}

/**
 * Returns any supported release from the minor version `oldest` on. Fetches one only if none is
 * installed or cached, and tries PREFERRED_VERSION first. Throws with the reasons on failure.
 */
export async function anyBinaries(oldest: string): Promise<EtcdBinaries> {
  const isRecent = ({ line }: { line: string }): boolean => compareVersions(line, oldest) >= 0;
  const local = (await findLocalBinaries()).find(isRecent);
  if (local !== undefined) return local;
  const rank = ({ version }: WantedRelease): number => (version === PREFERRED_VERSION ? 0 : 1);
  const candidates = WANTED_RELEASES.filter(isRecent).sort(
    (a, b) => rank(a) - rank(b) || compareVersions(b.version, a.version),
  );
  for (const wanted of candidates) {
    const cached = await fromCache(wanted);
    if (cached !== undefined) return cached;
  }
  let firstReason: string | undefined;
  for (const wanted of candidates) {
    const result = await ensureRelease(wanted);
    if ('binaries' in result) return result.binaries;
    firstReason ??= result.reason;
  }
  throw new Error(`could not find or fetch etcd ${oldest} or newer:\n${firstReason}`);
}

/**
 * The available releases, for a suite's table of versions. The quick tier has only one, which it
 * shares with the demo. Fetches nothing once servers.setup.ts has run.
 */
export async function availableReleases(): Promise<readonly EtcdBinaries[]> {
  if (TIER === 'quick') return [await anyBinaries('3.5')];
  const results = await ensureAllBinaries();
  return results.flatMap(result => ('binaries' in result ? [result.binaries] : []));
}

async function ensureEach(): Promise<readonly ReleaseResult[]> {
  const results: ReleaseResult[] = [];
  for (const wanted of WANTED_RELEASES) results.push(await ensureRelease(wanted));
  return results;
}

const releases = new Map<string, Promise<ReleaseResult>>();

function ensureRelease(wanted: WantedRelease): Promise<ReleaseResult> {
  let result = releases.get(wanted.version);
  if (result === undefined) {
    result = findOrFetch(wanted);
    releases.set(wanted.version, result);
  }
  return result;
}

async function findOrFetch(wanted: WantedRelease): Promise<ReleaseResult> {
  const local = pick(wanted, await findLocalBinaries()) ?? (await fromCache(wanted));
  if (local !== undefined) return { wanted, binaries: local };
  return withBuildLock(join(cacheFolder(), `${wanted.version}.lock`), async () => {
    // Another process may have cached the release while this one waited for the lock.
    const made = await fromCache(wanted);
    if (made !== undefined) return { wanted, binaries: made };
    // Imported on demand, because loading undici replaces the dispatcher of the global fetch.
    const { fetchOfficial, releaseUrl } = await import('./binaries-official.ts');
    // Not one of the attempts: an invalid URL would fail again for every release.
    const url = releaseUrl(wanted.version);
    const reasons = new Set<string>();
    for (const attempt of [
      (folder: string) => fetchOfficial(wanted, url, folder),
      (folder: string) => fetchFromDebian(wanted, folder, false),
      (folder: string) => buildWithGo(wanted, folder),
      (folder: string) => fetchFromDebian(wanted, folder, true),
    ]) {
      try {
        return { wanted, binaries: await intoCache(wanted, attempt) };
      } catch (error) {
        // Always report why the download failed: a fallback must not hide a wrong checksum.
        if (reasons.size === 0) {
          progress(`${wanted.version}: ${errorText(error)}; trying Debian packages and Go`);
        }
        reasons.add(errorText(error));
      }
    }
    return { wanted, reason: [...reasons].join('\n') };
  });
}

/**
 * Lets `make` fill a temporary directory in the cache, verifies the result, and renames it into
 * place.
 */
async function intoCache(
  wanted: WantedRelease,
  make: (folder: string) => Promise<Fetched>,
): Promise<EtcdBinaries> {
  await mkdir(cacheFolder(), { recursive: true });
  const folder = await mkdtemp(join(cacheFolder(), `.making-${wanted.version}-`));
  try {
    const { version, origin } = await make(folder);
    await writeFile(join(folder, 'origin'), origin);
    await chmod(folder, 0o755);
    const made = await inspectFolder(folder, origin);
    if (made === undefined) throw new Error(`${origin} does not contain both etcd and etcdctl`);
    if (made.version !== version) {
      throw new Error(`${origin} should be version ${version}, but reports ${made.version}`);
    }
    const target = join(cacheFolder(), version);
    if (!existsSync(target)) await rename(folder, target);
    if (version !== wanted.version) {
      await writeFile(join(cacheFolder(), `${wanted.version}.instead`), version);
    }
    const binaries = await inspectFolder(target, origin);
    if (binaries === undefined) throw new Error(`${target} does not contain both etcd and etcdctl`);
    return binaries;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function fromCache(wanted: WantedRelease): Promise<EtcdBinaries | undefined> {
  const folder = join(cacheFolder(), wanted.version);
  if (existsSync(folder)) return inspectFolder(folder, await originOf(folder));
  const note = join(cacheFolder(), `${wanted.version}.instead`);
  if (!existsSync(note)) return undefined;
  const instead = join(cacheFolder(), (await readFile(note, 'utf8')).trim());
  return existsSync(instead) ? inspectFolder(instead, await originOf(instead)) : undefined;
}

async function originOf(folder: string): Promise<string> {
  const path = join(folder, 'origin');
  return existsSync(path) ? `${(await readFile(path, 'utf8')).trim()} (cached)` : 'cached';
}

let localBinaries: Promise<Found> | undefined;

/** The supported releases in `ETCD_BIN_DIR` and on the `PATH`, in that order. */
function findLocalBinaries(): Promise<Found> {
  localBinaries ??= (async () => {
    const found: EtcdBinaries[] = [];
    const given = process.env.ETCD_BIN_DIR;
    if (given) {
      const folders = [given];
      for (const entry of await readdir(given, { withFileTypes: true })) {
        if (entry.isDirectory()) folders.push(join(given, entry.name));
      }
      for (const folder of folders) {
        const binaries = await inspectFolder(folder, 'ETCD_BIN_DIR');
        if (binaries !== undefined) found.push(binaries);
      }
    }
    for (const folder of (process.env.PATH ?? '').split(delimiter)) {
      const binaries = folder === '' ? undefined : await inspectFolder(folder, 'PATH');
      if (binaries !== undefined) found.push(binaries);
    }
    return found.filter(({ version }) => isSupported(version));
  })();
  return localBinaries;
}

/**
 * Picks local binaries for a wanted release: the exact version, or else another patch of the same
 * minor version. If several patches of one minor version are wanted, only the latest accepts a
 * substitute, so that one binary never counts as two releases.
 */
function pick(wanted: WantedRelease, found: Found): EtcdBinaries | undefined {
  const exact = found.find(binaries => binaries.version === wanted.version);
  if (exact !== undefined) return exact;
  const sameMinor = WANTED_RELEASES.filter(other => other.line === wanted.line);
  const latest = sameMinor.toSorted((a, b) => compareVersions(a.version, b.version)).at(-1);
  if (latest?.version !== wanted.version) return undefined;
  const others = new Set(sameMinor.map(other => other.version));
  return found.find(binaries => binaries.line === wanted.line && !others.has(binaries.version));
}

/** Returns the binaries in a directory, or undefined unless it contains both etcd and etcdctl. */
async function inspectFolder(folder: string, origin: string): Promise<EtcdBinaries | undefined> {
  const etcd = join(folder, 'etcd');
  const etcdctl = join(folder, 'etcdctl');
  if (!existsSync(etcd) || !existsSync(etcdctl)) return undefined;
  const output = await runCommand(etcd, ['--version'], { env: { ...process.env, ...ARCH_ENV } });
  const version = /etcd Version: (\d+\.\d+\.\d+)/.exec(output)?.[1];
  if (version === undefined)
    throw new Error(`unexpected output from ${etcd} --version: ${output.trim()}`);
  const etcdutl = join(folder, 'etcdutl');
  return {
    line: minorVersionOf(version),
    version,
    etcd,
    etcdctl,
    origin,
    ...(existsSync(etcdutl) ? { etcdutl } : {}),
  };
}
