import { spawnSync } from 'node:child_process';
import type { TestTagDefinition } from 'vitest/config';
import { canCutPower, POWER_LOSS_REQUIREMENT } from '../drills/power-loss/supported.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../mirror/sources/zookeeper/kit/jars.ts';
import { findChromium } from './browser.ts';
import { findCgroupRoot } from './cgroup-root.ts';
import { findProgram } from './find-program.ts';
import { canCreateSites, SITES_REQUIREMENT } from './sites/supported.ts';
import { SmallDisk } from './small-disk.ts';

/**
 * What some tests need beyond Node.js and etcd. Each is a Vitest tag: a test with
 * `{ tags: ['helm'] }` is skipped without Helm, and not-run.ts reports that with the description.
 * The run fails instead if TEST_REQUIRES lists the tag.
 */
export function requirements(): readonly TestTagDefinition[] {
  const required = process.env.TEST_REQUIRES?.split(',') ?? [];
  const unless = (isMet: boolean, name: string, description: string): TestTagDefinition => {
    if (!isMet && required.includes(name)) throw new Error(`TEST_REQUIRES needs ${description}`);
    return { name, description, ...(!isMet && { skip: true }) };
  };
  const program = (name: string): TestTagDefinition => {
    const variable = `${name.toUpperCase().replaceAll('-', '_')}_BIN`;
    const isFound = findProgram(variable, [name]) !== undefined;
    return unless(isFound, name, `${name}, on the PATH or in ${variable}`);
  };
  const programs = ['bash', 'zsh', 'git', 'helm', 'kubectl', 'kube-apiserver', 'prometheus'];
  return [
    ...[
      ...programs,
      'kube-controller-manager',
      'promtool',
      'openssl',
      'script',
      'weed',
      'rclone',
      'age',
    ].map(program),
    unless(findChromium() !== undefined, 'chromium', 'Chromium, on the PATH or in CHROMIUM_BIN'),
    unless(hasSystemdAnalyze(), 'systemd-analyze', 'systemd-analyze 250 or newer'),
    unless(whyNoZooKeeper(NEWEST_ZOOKEEPER) === undefined, 'zookeeper', 'a JDK and Maven'),
    unless(SmallDisk.unavailableReason() === undefined, 'tmpfs', 'permission to mount a tmpfs'),
    unless(canCreateSites(), 'sites', SITES_REQUIREMENT),
    unless(canBootDebian(), 'debian', 'root, debootstrap and a writable cgroup2 mount'),
    unless(canCutPower(), 'power-loss', POWER_LOSS_REQUIREMENT),
    unless(
      Boolean(process.env.RELEASED_PROGRAM),
      'previous-release',
      'a build of the previous release, with RELEASED_PROGRAM set to its dist/cli/main.js',
    ),
  ];
}

/** Older versions cannot analyze a unit that is not installed. */
function hasSystemdAnalyze(): boolean {
  const { stdout } = spawnSync('systemd-analyze', ['--version'], { encoding: 'utf8' });
  return Number(/^systemd (\d+)/.exec(stdout ?? '')?.[1]) >= 250;
}

function canBootDebian(): boolean {
  const hasDebootstrap = findProgram('DEBOOTSTRAP_BIN', ['debootstrap']) !== undefined;
  return process.getuid?.() === 0 && hasDebootstrap && findCgroupRoot() !== undefined;
}
