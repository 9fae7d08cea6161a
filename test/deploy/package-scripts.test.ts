import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { configText } from '../../src/init/config-text.ts';

const SYSTEMCTL = `#!/bin/sh
case "$*" in
  list-units*) printf '%s loaded\\n' etcd-syncer@up.service etcd-syncer@down.service ;;
  *is-active*) [ "$3" = etcd-syncer@up.service ] ;;
  *) echo "$*" ;;
esac
`;
const WANTS = 'etc/systemd/system/multi-user.target.wants';

/** The scripts run with their paths moved into a folder, and a systemctl that prints its calls. */
function setUp() {
  const root = mkdtempSync(join(tmpdir(), 'etcd-syncer-scripts-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const put = (path: string, text = ''): string => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o700 });
    return join(root, path);
  };
  put('run/systemd/system/unit');
  for (const name of ['systemctl', 'deb-systemd-invoke']) put(`bin/${name}`, SYSTEMCTL);
  const run = (name: string, action: string): string => {
    const original = readFileSync(`deploy/package/${name}.sh`, 'utf8');
    const script = original.replaceAll(/\/(etc|run|var)\//g, `${root}$&`);
    const env = { PATH: `${root}/bin:${process.env.PATH}` };
    return execFileSync('sh', ['-c', script, name, action], { env, encoding: 'utf8' });
  };
  return { put, run };
}

test('an upgrade restarts the instances that are running', () => {
  const { run } = setUp();
  expect(run('preremove', 'upgrade')).toBe('');
  expect(run('postinstall', '2')).toBe('daemon-reload\ntry-restart etcd-syncer@up.service\n');
});

test('a removal stops and disables the instances, and mentions the learner on its host', () => {
  const { put, run } = setUp();
  const files = [
    `${WANTS}/etcd-syncer@a.service`,
    `${WANTS}/etcd-syncer-gateway@a.service`,
    'etc/systemd/system/timers.target.wants/etcd-syncer-kit@a.timer',
    `${WANTS}/etcd.service`,
  ].map(path => put(path));
  const output = run('preremove', 'remove');
  expect(output.match(/(?<=^stop ).*/gm)).toEqual([
    'etcd-syncer@*.service',
    'etcd-syncer-gateway@*.service',
    'etcd-syncer-kit@*.timer',
  ]);
  expect(files.map(existsSync)).toEqual([false, false, false, true]);
  expect(output).not.toContain('learner');
  put('var/lib/etcd-syncer@a/identity');
  expect(run('preremove', 'remove')).toContain("leaves etcd-syncer's learner");
});

test("a purge keeps the data, an archive's key, and the operator's own files", () => {
  const { put, run } = setUp();
  const removed = [
    put('etc/etcd-syncer/a.yaml', configText([])),
    put('etc/etcd-syncer/a.gateway.yaml', configText([])),
    put('etc/systemd/system/etcd-syncer@a.service.d/init.conf'),
  ];
  const kept = [
    put('etc/etcd-syncer/by-hand.yaml', 'mode: replica\n'),
    put('etc/etcd-syncer/a.archive-key.txt'),
    put('var/lib/etcd-syncer@a/identity'),
  ];
  run('postremove', 'purge');
  expect([...removed, ...kept].filter(existsSync)).toEqual(kept);
});
