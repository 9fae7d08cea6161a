// `npm run package`: replaces release/ with a tarball, a deb and an rpm for each architecture.
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { VERSION } from '../../src/base/version.ts';
import { runCommand } from '../../test/kit/run-command.ts';
import { sha256 } from './fetch.ts';
import { obtainNfpm } from './nfpm.ts';
import { PLATFORMS } from './pins.ts';
import { assembleTree, ROOT } from './tree.ts';

const RELEASE = join(ROOT, 'release');
/** The modification time of every packaged file, in seconds. */
const EPOCH = process.env.SOURCE_DATE_EPOCH || String(Math.floor(Date.now() / 1_000));

async function main(work: string): Promise<void> {
  // Rejects any argument.
  parseArgs({});
  const nfpm = await obtainNfpm();
  const output = join(work, 'release');
  await mkdir(output);
  for (const platform of PLATFORMS) {
    console.error(`packaging etcd-syncer ${VERSION} for ${platform.arch} ...`);
    const stage = join(work, platform.arch);
    await assembleTree(join(stage, 'tree'), platform);
    await runCommand('find', [stage, '-exec', 'touch', `--date=@${EPOCH}`, '{}', '+']);
    await writeTarball(stage, platform.arch, output);
    await writePackages(nfpm, stage, platform.arch, output);
  }
  await writeChecksums(output);
  await rm(RELEASE, { recursive: true, force: true });
  await cp(output, RELEASE, { recursive: true });
  for (const name of await readdir(RELEASE)) console.log(`release/${name}`);
}

async function writeTarball(stage: string, arch: string, output: string): Promise<void> {
  const name = `etcd-syncer-${VERSION}-linux-${arch}`;
  const flags = ['--sort=name', '--owner=root:0', '--group=root:0', `--transform=s/^tree/${name}/`];
  await runCommand('tar', ['-czf', join(output, `${name}.tar.gz`), ...flags, 'tree'], {
    cwd: stage,
  });
}

async function writePackages(
  nfpm: string,
  stage: string,
  arch: string,
  output: string,
): Promise<void> {
  await cp(join(ROOT, 'deploy/package'), join(stage, 'scripts'), { recursive: true });
  const env = {
    ...process.env,
    PACKAGE_VERSION: VERSION,
    PACKAGE_ARCH: arch,
    SOURCE_DATE_EPOCH: EPOCH,
  };
  for (const format of ['deb', 'rpm']) {
    const flags = ['--config=scripts/nfpm.yaml', `--packager=${format}`, `--target=${output}`];
    await runCommand(nfpm, ['package', ...flags], { cwd: stage, env });
  }
}

async function writeChecksums(folder: string): Promise<void> {
  const lines: string[] = [];
  for (const name of (await readdir(folder)).toSorted())
    lines.push(`${sha256(await readFile(join(folder, name)))}  ${name}\n`);
  await writeFile(join(folder, 'SHA256SUMS'), lines.join(''));
}

const work = await mkdtemp(join(tmpdir(), 'etcd-syncer-package-'));
try {
  await main(work);
} catch (error) {
  console.error(`packaging failed: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
} finally {
  await rm(work, { recursive: true });
}
