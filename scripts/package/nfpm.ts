import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { cacheFolder } from '../../test/kit/binaries.ts';
import { findProgram } from '../../test/kit/find-program.ts';
import { runCommand } from '../../test/kit/run-command.ts';
import { unpackFromUrl, verifyChecksum } from './fetch.ts';
import { NFPM_MODULE_SUM, NFPM_VERSION, PLATFORMS } from './pins.ts';

const MODULE = `github.com/goreleaser/nfpm/v2@v${NFPM_VERSION}`;
const RELEASE_URL = `https://github.com/goreleaser/nfpm/releases/download/v${NFPM_VERSION}`;

/** Returns the path of an installed nFPM, or else of the pinned one, which is fetched once. */
export async function obtainNfpm(): Promise<string> {
  const installed = findProgram('NFPM_BIN', ['nfpm']);
  if (installed !== undefined) return installed;
  const cached = join(dirname(cacheFolder()), `nfpm-${NFPM_VERSION}`);
  if (existsSync(cached)) return cached;
  await mkdir(dirname(cached), { recursive: true });
  // Go comes first because it also works where only a module proxy is reachable.
  const methods = findProgram('GO_BIN', ['go']) === undefined ? [download] : [build, download];
  for (const method of methods) {
    const folder = await mkdtemp(`${cached}.tmp-`);
    try {
      await method(folder);
      await rename(join(folder, 'nfpm'), cached);
      return cached;
    } catch (error) {
      console.error(String(error));
    } finally {
      await rm(folder, { recursive: true });
    }
  }
  throw new Error('could not obtain nFPM. Put nfpm on the PATH, or set NFPM_BIN.');
}

async function build(folder: string): Promise<void> {
  console.error(`building nFPM ${NFPM_VERSION} with Go ...`);
  const env = { ...process.env, CGO_ENABLED: '0', GOWORK: 'off' };
  const go = (cwd: string, ...args: string[]): Promise<string> =>
    runCommand(process.env.GO_BIN || 'go', args, { cwd, env });
  const module = await go(folder, 'mod', 'download', '-json', MODULE);
  const { Dir, Sum } = JSON.parse(module) as { Dir: string; Sum: string };
  verifyChecksum(MODULE, Sum, NFPM_MODULE_SUM);
  await go(Dir, 'build', '-trimpath', '-o', join(folder, 'nfpm'), './cmd/nfpm');
}

async function download(folder: string): Promise<void> {
  const archive = PLATFORMS.find(({ cpu }) => cpu === process.arch)?.nfpm;
  if (archive === undefined) throw new Error(`no nFPM release is pinned for ${process.arch}`);
  const url = `${RELEASE_URL}/${archive.file}`;
  console.error(`downloading ${url} ...`);
  await unpackFromUrl(url, archive.sha256, folder);
}
