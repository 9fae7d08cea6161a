import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { MAIN } from '../kit/main-file.ts';
import { Shell } from '../kit/shell.ts';

/** The host gets its own copy of every folder that a guide writes to, and the package's files. */
const INSTALL = [
  ...['/run', '/srv', '/var/lib', '/var/tmp'].map(mountEmpty),
  'mkdir -p /run/{bin,etc,work,systemd/system}',
  'mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work none /etc',
  ...['/etc/etcd-syncer', '/etc/kubernetes', '/etc/systemd/system'].map(mountEmpty),
  'install -m 644 "$UNITS/config.yaml" /etc/etcd-syncer/',
  `install '${import.meta.dirname}/systemctl.sh' /run/bin/systemctl`,
  `printf '#!/bin/sh\\nexec "%s" "%s" "$@"' '${process.execPath}' '${MAIN}' >/run/bin/etcd-syncer`,
  'chmod +x /run/bin/etcd-syncer',
  'ip link set lo up',
  'cd /srv',
];

/** Like a site's launcher, this ends the shell even if the test's process is killed. */
const LOOPBACK_ONLY = ['setpriv', '--pdeathsig=KILL', 'unshare', '--net'];

/** Opens a shell that ends with the test at the latest. */
export function logIn(network: readonly string[] = LOOPBACK_ONLY): Promise<Shell> {
  return openShell(network, shell => onTestFinished(() => shell[Symbol.asyncDispose]()));
}

/**
 * Opens root's shell on a host that has etcd and etcd-syncer. The host's processes and files end
 * with the shell.
 *
 * @param network enters the host's network namespace
 * @param own arranges for the shell's disposal
 */
export async function openShell(
  network: readonly string[],
  own: (shell: Shell) => void,
): Promise<Shell> {
  const { etcd } = await binariesFor('3.6');
  const shell = new Shell({
    launcher: [...network, 'unshare', '--mount', '--pid', '--mount-proc', '--kill-child'],
    env: {
      PATH: `/run/bin:${dirname(etcd)}:${process.env.PATH}`,
      TMPDIR: '/var/tmp',
      TZ: 'UTC',
      UNITS: join(import.meta.dirname, '../../deploy/systemd'),
    },
  });
  own(shell);
  for (const command of INSTALL) await shell.run(command);
  return shell;
}

/** The size is only a limit. With a smaller one, `init` would warn of the disk. */
function mountEmpty(folder: string): string {
  return `mkdir -p ${folder} && mount -t tmpfs -o mode=755,size=100G none ${folder}`;
}
