import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withoutConflicts } from '../../src/cli/terminal/runnable.ts';
import { completeEtcdctl } from '../../src/clusters/etcdctl-commands.ts';
import { loadConfig, loadSettings } from '../../src/config/load.ts';
import { storedOptionsText } from '../../src/config/stored-options.ts';
import { completeCommands } from '../../src/config/suggestions.ts';
import { CertificateFolder } from '../kit/certs.ts';

test.each([
  ['promote --undo', 'promote --undo --join --data-dir=/d --http-listen=h:1'],
  ['auth held', 'auth held --data-dir=/d'],
  ['run', 'run --join --data-dir=/d --http-listen=h:1'],
  ['run --join', 'run --join --data-dir=/d --http-listen=h:1'],
  ['history --deletes', 'history --deletes --data-dir=/d --from-cluster'],
  ['status --config=/c', 'status --config=/c'],
  ['adopt --help', 'adopt --help'],
  ['explain LOG_FULL', 'explain LOG_FULL'],
])('`%s` gets the flags that it uses and lacks', (given, expected) => {
  const flags = { dataDir: '/d', httpListen: 'h:1', join: true };
  const words = (text: string): string[] => text.split(/[ `]/).sort();
  expect(words(completeCommands(`\`etcd-syncer ${given}\``, flags, ['--from-cluster']))).toEqual(
    words(`\`etcd-syncer ${expected}\``),
  );
});

test('a shell reads a path with special characters as it was given', () => {
  const dataDir = "/it's a $HOME;dir";
  const line = completeCommands('`etcd-syncer status`', { dataDir }).slice(1, -1);
  const printed = execFileSync('sh', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' });
  expect(printed).toBe(`etcd-syncer\nstatus\n--data-dir=${dataDir}\n`);
});

test('no password is suggested or stored', () => {
  const flags = { sourceEndpoints: ['a:1'], sourceUser: 'root:secret' };
  const { config, settings } = loadSettings(flags, { ETCD_SYNCER_DEST_PASSWORD: 'secret' });
  const texts = [
    completeCommands('`etcd-syncer check`', { ...flags, destEndpoints: ['http://u:secret@b:1'] }),
    completeEtcdctl('`etcdctl --endpoints=SOURCE endpoint status`', config, false),
    storedOptionsText(settings),
  ];
  for (const text of texts) expect(text).toMatch(/user(=|: )root\b/);
  expect(texts.join()).not.toContain('secret');
});

test.each([
  ['--endpoints=SOURCE alarm list', false, '--endpoints=https://a:1 --cacert=/a.pem alarm list'],
  ['--endpoints=SOURCE alarm list', true, '--endpoints=b:1 --user=syncer alarm list'],
  ['compact 5 --endpoints=DESTINATION --user=root', false, 'compact 5 --endpoints=b:1 --user=root'],
  ['member remove 1f', false, 'member remove 1f --endpoints=https://a:1 --cacert=/a.pem'],
  [
    'member list --endpoints=https://a:1',
    true,
    'member list --endpoints=https://a:1 --cacert=/a.pem',
  ],
  ['member list --endpoints=c:1', false, 'member list --endpoints=c:1'],
  ['alarm disarm', false, 'alarm disarm'],
])('`etcdctl %s` (reversed: %s) reaches its cluster', (given, isReversed, expected) => {
  const source = { sourceEndpoints: 'a:1', sourceCacert: '/a.pem' };
  const config = loadConfig({ ...source, destEndpoints: 'b:1', destUser: 'syncer' }, {});
  const completed = completeEtcdctl(`\`etcdctl ${given}\``, config, isReversed);
  expect(completed).toBe(`\`etcdctl ${expected}\``);
  expect(completeEtcdctl(completed, config, isReversed)).toBe(completed);
});

test.each([
  ['data-dir: /d', {}, {}, ['config']],
  ['data-dir: d', {}, {}, ['config']],
  ['data-dir: /d\nname: a', { dataDir: '/d', name: 'a' }, {}, ['config']],
  ['', { dataDir: '/d' }, { ETCD_SYNCER_SOURCE_KEY: '/run/key' }, ['config', 'dataDir']],
  ['data-dir: /d', { prefix: '/a' }, {}, ['dataDir']],
  ['data-dir: /d', {}, { ETCD_SYNCER_PREFIX: '/a' }, ['dataDir']],
  ['source-cacert: ca.pem', {}, {}, ['dataDir']],
])('a service with the file %j, %j and %j is found by %j', (text, flags, variables, expected) => {
  using folder = new CertificateFolder();
  const config = folder.write('config.yaml', text);
  expect(Object.keys(loadConfig({ ...flags, config }, variables).serviceFlags)).toEqual(expected);
});

test.each([
  ['status', 'a.yaml', {}, '--name=a'],
  ['gateway', 'a.gateway.yaml', {}, '--name=a'],
  ['status --all', 'a.yaml', {}, ''],
  ['status', 'a.gateway.yaml', {}, '--config=DIR/a.gateway.yaml'],
  ['status', 'elsewhere/a.yaml', {}, '--config=DIR/elsewhere/a.yaml'],
  ['status', 'a.yaml', { dataDir: '/d' }, '--data-dir=/d --config=DIR/a.yaml'],
  ['undo --endpoints=a:1', 'a.yaml', {}, '--config=DIR/a.yaml'],
])('`%s` for %s and %j gets "%s"', (command, file, flags, expected) => {
  using folder = new CertificateFolder();
  vi.stubEnv('ETCD_SYNCER_SEARCH_ROOT', folder.dir);
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const each of ['a.yaml', 'a.gateway.yaml']) folder.write(each, '');
  const text = completeCommands(`\`etcd-syncer ${command}\``, {
    ...flags,
    config: folder.path(file),
  });
  expect(text.replace(folder.dir, 'DIR')).toBe(
    `\`etcd-syncer ${`${command} ${expected}`.trim()}\``,
  );
});

test('--from-cluster replaces the other inputs, and keeps the endpoints', () => {
  const inputs = ['--snapshot=a.db', '--from-wal=wal', '--endpoints=a:1'];
  expect(completeCommands('`etcd-syncer history --from-cluster`', {}, inputs)).toBe(
    '`etcd-syncer history --from-cluster --endpoints=a:1`',
  );
});

test("a suggested etcdctl command unsets the shell's variables that conflict with its flags", () => {
  const shell = { ETCDCTL_CACERT: 'ca', ETCDCTL_KEY: 'key', ETCDCTL_PASSWORD: 'secret' };
  const text = 'run `etcdctl --cacert=/ca --user=syncer alarm list`, or `etcdctl alarm list`';
  expect(withoutConflicts(text, shell)).toBe(
    'run `env -u ETCDCTL_CACERT -u ETCDCTL_PASSWORD etcdctl --cacert=/ca --user=syncer alarm list`, or `etcdctl alarm list`',
  );
  expect(withoutConflicts(text, {})).toBe(text);
});

test("`undo --saved` gets no endpoints, which would hide the service's stored options", () => {
  const flags = { dataDir: '/data', destEndpoints: ['http://b:2379'], destUser: 'root' };
  expect(completeCommands('`etcd-syncer undo --saved /data/x`', flags)).toBe(
    '`etcd-syncer undo --saved /data/x --data-dir=/data`',
  );
});
