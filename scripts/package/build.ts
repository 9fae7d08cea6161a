// Builds the tarballs, debs and rpms.
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { VERSION } from '../../src/base/version.ts';
import { runCommand } from '../../test/kit/run-command.ts';
import { sha256 } from './fetch.ts';
import { obtainNfpm } from './nfpm.ts';
import { PLATFORMS, type Platform } from './pins.ts';
import { assembleTree, ROOT } from './tree.ts';

/** The modification time of every packaged file, in seconds. */
const EPOCH = process.env.SOURCE_DATE_EPOCH || String(Math.floor(Date.now() / 1_000));

/** Replaces `folder` only once every package has been built. */
export function buildRelease(folder: string): Promise<void> {
  return inWorkFolder(async work => {
    const output = join(work, 'release');
    await mkdir(output);
    for (const platform of PLATFORMS) {
      console.error(`packaging etcd-syncer ${VERSION} for ${platform.arch} ...`);
      const stage = await prepareStage(work, platform);
      await writeTarball(stage, platform.arch, output);
      for (const format of ['deb', 'rpm']) await writePackage(format, stage, platform.arch, output);
    }
    await writeChecksums(output);
    await rm(folder, { recursive: true, force: true });
    await cp(output, folder, { recursive: true });
  });
}

/** Adds the deb for this machine's architecture to `folder`. */
export function buildDeb(folder: string): Promise<void> {
  return inWorkFolder(async work => {
    for (const platform of PLATFORMS.filter(({ cpu }) => cpu === process.arch))
      await writePackage('deb', await prepareStage(work, platform), platform.arch, folder);
  });
}

async function inWorkFolder(build: (work: string) => Promise<void>): Promise<void> {
  const work = await mkdtemp(join(tmpdir(), 'etcd-syncer-package-'));
  await build(work).finally(() => rm(work, { recursive: true }));
}

async function prepareStage(work: string, platform: Platform): Promise<string> {
  const stage = join(work, platform.arch);
  await assembleTree(join(stage, 'tree'), platform);
  await runCommand('find', [stage, '-exec', 'touch', `--date=@${EPOCH}`, '{}', '+']);
  await cp(join(ROOT, 'deploy/package'), join(stage, 'scripts'), { recursive: true });
  return stage;
}

async function writeTarball(stage: string, arch: string, output: string): Promise<void> {
  const name = `etcd-syncer-${VERSION}-linux-${arch}`;
  const flags = ['--sort=name', '--owner=root:0', '--group=root:0', `--transform=s/^tree/${name}/`];
  await runCommand('tar', ['-czf', join(output, `${name}.tar.gz`), ...flags, 'tree'], {
    cwd: stage,
  });
}

async function writePackage(
  format: string,
  stage: string,
  arch: string,
  output: string,
): Promise<void> {
  const env = {
    ...process.env,
    PACKAGE_VERSION: VERSION,
    PACKAGE_ARCH: arch,
    SOURCE_DATE_EPOCH: EPOCH,
  };
  const flags = ['--config=scripts/nfpm.yaml', `--packager=${format}`, `--target=${output}`];
  await runCommand(await obtainNfpm(), ['package', ...flags], { cwd: stage, env });
}

async function writeChecksums(folder: string): Promise<void> {
  const lines: string[] = [];
  for (const name of (await readdir(folder)).toSorted())
    lines.push(`${sha256(await readFile(join(folder, name)))}  ${name}\n`);
  await writeFile(join(folder, 'SHA256SUMS'), lines.join(''));
}
