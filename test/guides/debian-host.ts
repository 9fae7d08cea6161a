// Hosts with Debian, systemd and SSH, on which a guide can install the real package.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { copyFile, mkdtemp, readdir, readFile, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { buildDeb } from '../../scripts/package/build.ts';
import { DebianRoot } from '../drills/packages/debian-root.ts';
import { binariesFor } from '../kit/binaries.ts';
import { findCgroupRoot } from '../kit/cgroup-root.ts';
import { Shell } from '../kit/shell.ts';
import type { Host } from '../kit/sites/host.ts';
import { until } from '../kit/until.ts';

const PACKAGES = ['systemd', 'dbus', 'openssh-server', 'openssl', 'nftables', 'prometheus'];
/** All hosts share one key pair, for the server and for root. */
const PREPARE = `
  mkdir -m 700 -p /root/.ssh && cd /root/.ssh
  cp /etc/ssh/ssh_host_ed25519_key id_ed25519
  cp /etc/ssh/ssh_host_ed25519_key.pub authorized_keys
  echo "* $(cat authorized_keys)" >known_hosts
  systemctl disable prometheus
  systemctl mask console-getty.service timers.target`;

/** Returns a root that has etcdctl, and this build's deb in root's home folder. */
export async function createImage(morePackages: readonly string[] = []): Promise<DebianRoot> {
  const image = await DebianRoot.create(PACKAGES);
  onTestFinished(() => image[Symbol.asyncDispose]());
  await image.run('sh', '-ec', PREPARE);
  // debootstrap cannot resolve a dependency on a virtual package.
  if (morePackages.length > 0)
    await image.run('apt-get', 'install', '--yes', '--no-install-recommends', ...morePackages);
  await copyFile((await binariesFor('3.6')).etcdctl, image.path('/usr/bin/etcdctl'));
  await buildDeb(image.path('/root'));
  return image;
}

export interface DebianHost {
  readonly shell: Shell;
  /** Ends all of its processes at once. Its files are lost. */
  destroy(): Promise<void>;
}

export async function boot(image: DebianRoot, host: Host): Promise<DebianHost> {
  const scratch = await mkdtemp('/var/tmp/etcd-syncer-host-');
  const cgroup = await mkdtemp(join(findCgroupRoot() ?? '', 'etcd-syncer-host-'));
  const [program = '', ...args] = [
    ...host.launcher,
    ...['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', cgroup],
    ...['unshare', '--mount', '--pid', '--cgroup', '--uts', '--ipc', '--kill-child'],
    ...[join(import.meta.dirname, 'boot.sh'), image.path('/'), scratch, host.name],
  ];
  const machine = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(machine, 'exit');
  const destroy = async (): Promise<void> => {
    machine.kill('SIGKILL');
    await exited;
    if (existsSync(cgroup)) await removeCgroup(cgroup);
    await rm(scratch, { recursive: true, force: true });
  };
  onTestFinished(destroy);

  const init = (): string =>
    readFileSync(`/proc/${machine.pid}/task/${machine.pid}/children`, 'utf8').trim();
  await until(() => existsSync(`/proc/${init()}/root/run/sshd.pid`), `${host.name} to boot`);
  const shell = new Shell({
    launcher: ['nsenter', `--target=${init()}`, '--all'],
    env: { PATH: '/usr/sbin:/usr/bin', HOME: '/root', TZ: 'UTC' },
    cwd: '/root',
  });
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail' && machine.signalCode === null)
      console.error((await shell.execute('journalctl --lines=40 --output=cat')).output);
    await shell[Symbol.asyncDispose]();
  });
  return { shell, destroy };
}

async function removeCgroup(path: string): Promise<void> {
  const isEmpty = async (): Promise<boolean> =>
    (await readFile(join(path, 'cgroup.events'), 'utf8')).includes('populated 0');
  await until(isEmpty, "the host's processes to end");
  for (const entry of await readdir(path, { withFileTypes: true }))
    if (entry.isDirectory()) await removeCgroup(join(path, entry.name));
  await rmdir(path);
}
