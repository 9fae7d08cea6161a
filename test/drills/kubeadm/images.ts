// Packs the installed programs as images, under the names that kubeadm would pull.
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../../kit/run-command.ts';
import { SANDBOX_IMAGE } from '../pods/images.ts';
import { program } from '../pods/tools.ts';

export const APPLICATION_IMAGE = 'registry.k8s.io/pause:3.10';
export const COMPONENTS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] as const;

/** Writes `node.tar` and `control-plane.tar`. */
export async function packImages(dir: string, version: string, etcd: string): Promise<void> {
  const list = ['config', 'images', 'list', `--kubernetes-version=${version}`];
  const names = (await runCommand(program('kubeadm'), list)).trim().split('\n');
  const components = Object.fromEntries(COMPONENTS.map(name => [name, program(name)]));
  await pack(join(dir, 'control-plane'), names, { ...components, etcd });
  await pack(join(dir, 'node'), [SANDBOX_IMAGE, APPLICATION_IMAGE], { cat: '/bin/cat' });
}

/** The format is that of `docker save`, with one layer. A container without a command sleeps. */
async function pack(
  dir: string,
  names: readonly string[],
  programs: Readonly<Record<string, string>>,
): Promise<void> {
  const files = join(dir, 'files');
  await mkdir(join(files, 'bin'), { recursive: true });
  for (const [name, path] of Object.entries({ ...programs, sleep: '/bin/sleep' }))
    await symlink(path, join(files, 'bin', name));
  // The other programs are static, or need no more than this C library.
  for (const library of (await runCommand('ldd', ['/bin/sleep'])).match(/\/\S+/g) ?? [])
    await cp(library, join(files, library), { dereference: true });
  await runCommand('tar', ['-chf', '../layer.tar', '.'], { cwd: files });
  await rm(files, { recursive: true });

  const hash = createHash('sha256');
  for await (const chunk of createReadStream(join(dir, 'layer.tar'))) hash.update(chunk);
  const config = {
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: { Env: ['PATH=/bin'], Entrypoint: ['sleep', 'infinity'] },
    rootfs: { type: 'layers', diff_ids: [`sha256:${hash.digest('hex')}`] },
  };
  const manifest = [{ Config: 'config.json', RepoTags: names, Layers: ['layer.tar'] }];
  await writeFile(join(dir, 'config.json'), JSON.stringify(config));
  await writeFile(join(dir, 'manifest.json'), JSON.stringify(manifest));
  await runCommand('tar', ['-cf', `${dir}.tar`, '.'], { cwd: dir });
}
