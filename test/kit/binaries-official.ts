import { createHash } from 'node:crypto';
import { formatBytes } from '../../src/base/util/units.ts';
import { type Fetched, GO_ARCH, progress, type WantedRelease } from './binaries-types.ts';
import { type DownloadOptions, download, UnreachableError } from './download.ts';
import { runCommand } from './run-command.ts';

const DEFAULT_BASE_URL = 'https://github.com/etcd-io/etcd/releases/download';
const MAX_CHECKSUMS_BYTES = 64 * 1024;
const MAX_ARCHIVE_BYTES = 256 * 1024 * 1024;
const PROGRESS_EVERY_MS = 2_000;

/** Remembered, so that an offline machine waits for one timeout and not for one per release. */
let unreachable: UnreachableError | undefined;

/**
 * Downloads etcd's release archive for this machine, verifies it against the release's SHA256SUMS,
 * and unpacks its executables into `target`. Throws with the reason on failure.
 */
export async function fetchOfficial(
  wanted: WantedRelease,
  release: URL,
  target: string,
): Promise<Fetched> {
  if (process.platform !== 'linux') throw new Error('etcd is downloaded only on Linux');
  if (unreachable !== undefined) throw unreachable;
  const { line, version } = wanted;
  const folder = `etcd-v${version}-linux-${GO_ARCH}`;
  const file = `${folder}.tar.gz`;

  progress(`${version}: downloading ${file} from ${release.host}`);
  const expected = await publishedChecksum(release, file);
  const archive = await download(new URL(file, release), {
    maxBytes: MAX_ARCHIVE_BYTES,
    onProgress: progressReporter(version),
  });
  const actual = createHash('sha256').update(archive).digest('hex');
  if (actual !== expected) {
    throw new Error(`${file} has the checksum ${actual}, but SHA256SUMS lists ${expected}`);
  }
  progress(`${version}: downloaded ${formatBytes(archive.length)}, checksum verified`);

  const executables = ['etcd', 'etcdctl', ...(line === '3.4' ? [] : ['etcdutl'])];
  const paths = executables.map(name => `${folder}/${name}`);
  const args = ['-xzf', '-', '--strip-components=1', '--no-same-owner', ...paths];
  await runCommand('tar', args, { cwd: target, input: archive });
  return { version, origin: `release from ${release.host}` };
}

/** The URL of the directory with a release's files. Throws if ETCD_DOWNLOAD_URL is invalid. */
export function releaseUrl(version: string): URL {
  const base = process.env.ETCD_DOWNLOAD_URL || DEFAULT_BASE_URL;
  // Such a URL may still parse, with the user name as its host and the password in its path.
  if (/^https?:\/\/.*([#?/\\]|%(?![0-9a-f]{2})).*@/i.test(base)) {
    throw new Error(
      'ETCD_DOWNLOAD_URL has one of # ? / \\ % in its user name or password: percent-encode it, such as %23 for #',
    );
  }
  if (!/^https?:\/\//.test(base) || !URL.canParse(base)) {
    throw new Error('ETCD_DOWNLOAD_URL must be an http:// or https:// URL');
  }
  return new URL(`${base.replace(/\/+$/, '')}/v${version}/`);
}

async function publishedChecksum(release: URL, file: string): Promise<string> {
  let sums: Buffer;
  try {
    sums = await download(new URL('SHA256SUMS', release), { maxBytes: MAX_CHECKSUMS_BYTES });
  } catch (error) {
    if (error instanceof UnreachableError) unreachable = error;
    throw error;
  }
  const rows = [...sums.toString('utf8').matchAll(/^([0-9a-f]{64}) [ *](?:\.\/)?(.+)$/gm)];
  const checksum = rows.find(([, , name]) => name === file)?.[1];
  if (checksum === undefined) throw new Error(`SHA256SUMS does not list ${file}`);
  return checksum;
}

function progressReporter(version: string): Required<DownloadOptions>['onProgress'] {
  let reportedAt = performance.now();
  return (received, total) => {
    if (performance.now() - reportedAt < PROGRESS_EVERY_MS) return;
    reportedAt = performance.now();
    const ofTotal = total === undefined ? '' : ` of ${formatBytes(total)}`;
    progress(`${version}: ${formatBytes(received)}${ofTotal}`);
  };
}
