import { spawnSync } from 'node:child_process';

export const POWER_LOSS_REQUIREMENT =
  'root and loop devices, with e2fsprogs, util-linux, strace and Python 3';

const PROGRAMS = ['python3', 'mkfs.ext4', 'fstrim', 'nsenter', 'strace'];
const PROBE = [...PROGRAMS.map(name => `command -v ${name}`), 'test -w "$(losetup --find)"'];

export function canCutPower(): boolean {
  return spawnSync('unshare', ['--mount', '--uts', 'sh', '-c', PROBE.join(' && ')]).status === 0;
}
