import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Configuration } from '../../src/base/model/configuration.ts';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import { isArchiveOnly } from '../../src/config/configuration.ts';
import { type GivenFlags, loadConfig, loadSettings } from '../../src/config/load.ts';
import { OPTIONS } from '../../src/config/options.ts';
import { reportSettings } from '../../src/config/report.ts';
import { requireMirrorOptions, requireReplicaOptions } from '../../src/config/required.ts';
import { configWarnings } from '../../src/config/warnings.ts';

const MIRROR = { sourceEndpoints: 'a:2379', destEndpoints: 'b:2379' };
const ARCHIVE = { sourceEndpoints: 'a:2379', archive: 's3://backups/prod' };
const BASE: Readonly<Record<Configuration, GivenFlags>> = {
  archive: ARCHIVE,
  'archive-watch': { ...ARCHIVE, source: 'watch' },
  raft: MIRROR,
  watch: { ...MIRROR, source: 'watch' },
  zookeeper: { ...MIRROR, source: 'zookeeper' },
  replica: {
    mode: 'replica',
    sourceEndpoints: 'a:2379',
    standbyPeers: 'http://b:2380',
    standbyListenPeerUrls: 'http://c:2480,http://c:2481',
  },
};

/** Validates the options as `run` does, and returns the warning texts. */
function warningsOf(configuration: Configuration, flags: GivenFlags, environment = {}): string[] {
  const loaded = loadSettings({ ...BASE[configuration], ...flags }, environment);
  refuseUnsafeOptions(loaded);
  if (!isArchiveOnly(loaded.config))
    (configuration === 'replica' ? requireReplicaOptions : requireMirrorOptions)(loaded.config);
  return configWarnings(loaded, environment).map(({ text }) => text);
}

/** Writes a file in a directory that every user can enter. */
function fileWith(text: string, mode = 0o600): string {
  const dir = mkdtempSync('/tmp/etcd-syncer-options-');
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'file');
  writeFileSync(path, text);
  chmodSync(dir, 0o755);
  chmodSync(path, mode);
  return path;
}

test('each row of the option table is consistent', () => {
  for (const { flag, appliesTo, refusedIn, fixedIn, needs } of Object.values(OPTIONS)) {
    const exceptions = Object.keys({ ...refusedIn, ...fixedIn });
    expect(
      appliesTo.filter(name => exceptions.includes(name)),
      flag,
    ).toEqual([]);
    if (needs !== undefined) expect(OPTIONS, flag).toHaveProperty(needs.option);
  }
});

test.each<[Configuration, GivenFlags, string]>([
  ['raft', { standbyPeers: 'http://b:2380' }, '--standby-peers has no effect with --source=raft'],
  ['archive', { leaseGrace: '5' }, '--lease-grace has no effect with --archive and no standby'],
  ['archive', { checkInterval: '1h' }, '--check-interval has no effect with --archive'],
  ['archive-watch', { join: true }, '--join has no effect with --source=watch, --archive'],
  ['raft', { sourceName: 'x' }, '--source-name has no effect with'],
  ['raft', { instanceName: 'x' }, '--instance-name has no effect without --ha'],
  ['raft', { checkSample: '10' }, '--check-sample has no effect without --check-interval'],
  ['raft', { auth: 'skip', destKeepUsers: 'bob' }, 'without --auth=replicate'],
  ['watch', { join: true }, '--join has no effect with --source=watch'],
  ['watch', { referenceMember: 'a:2379' }, '--reference-member has no effect'],
  ['watch', { listenPeerUrls: 'http://0.0.0.0:2390' }, '--listen-peer-urls has no effect'],
  ['zookeeper', { auth: 'replicate' }, '--auth has no effect with --source=zookeeper'],
  ['zookeeper', { logMaxSize: '1GiB' }, '--log-max-size has no effect'],
  ['replica', { maxTxnOps: '128' }, '--max-txn-ops has no effect with --mode=replica'],
  [
    'replica',
    { checkInterval: '1h', checkSample: '10' },
    '--check-sample has no effect with --mode',
  ],
  ['replica', { destUser: 'root:secret' }, '--dest-user has no effect without --dest-endpoints'],
])('%s with %j produces one warning', (configuration, flags, text) => {
  expect(warningsOf(configuration, flags)).toEqual([expect.stringContaining(text)]);
});

test.each<[Configuration, GivenFlags]>([
  ['raft', { join: true, forwardWrites: false, checkInterval: '1h', checkSample: '10' }],
  ['watch', { join: false, sourcePeers: '' }],
  ['zookeeper', { auth: 'skip', checkInterval: '0', sourceName: 'x' }],
  ['replica', { auth: 'replicate', ha: false, forwardWrites: true, checkInterval: '1h' }],
  ['replica', { destEndpoints: 'b:2379', destUser: 'root:secret', destCacert: '/ca.crt' }],
])('%s with %j produces no warning', (configuration, flags) => {
  expect(warningsOf(configuration, flags)).toEqual([]);
});

test.each<[Configuration, GivenFlags, string]>([
  ['archive', { ha: true }, '--ha'],
  ['archive-watch', { mode: 'mirror' }, '--mode'],
  ['archive', { prefix: 'a/' }, '--archive'],
  ['raft', { ...ARCHIVE, excludePrefix: 'a/' }, '--archive'],
  ['zookeeper', ARCHIVE, '--archive'],
  ['raft', { forwardWrites: true }, '--forward-writes'],
  ['watch', { forwardWrites: true }, '--forward-writes'],
  ['zookeeper', { forwardWrites: true }, '--forward-writes'],
  ['zookeeper', { checkInterval: '1h' }, '--check-interval'],
  ['replica', { auth: 'skip' }, '--auth'],
  ['replica', { destKeepUsers: 'bob' }, '--dest-keep-users'],
  ['replica', { prefix: 'a/' }, '--prefix'],
  ['replica', { excludePrefix: 'a/' }, '--exclude-prefix'],
  ['replica', { destPrefix: 'a/' }, '--dest-prefix'],
  ['replica', { noDestPrefix: true }, '--no-dest-prefix'],
])('%s refuses %j', (configuration, flags, flag) => {
  const refusal = {
    code: 'CONFIG_INVALID',
    message: expect.stringContaining(`${flag} cannot be used`),
  };
  expect(() => warningsOf(configuration, flags)).toThrow(expect.objectContaining(refusal));
});

test('a warning says where the option was set', () => {
  const config = fileWith('# comment\nlisten-peer-urls: http://127.0.0.1:1\n');
  expect(warningsOf('watch', { config }, { ETCD_SYNCER_JOIN: 'true' })).toEqual([
    expect.stringContaining(`--listen-peer-urls (${config}:2:19) has no effect`),
    expect.stringContaining('--join (ETCD_SYNCER_JOIN) has no effect'),
  ]);
});

test.each<[GivenFlags, string[]]>([
  [{ destUser: 'root' }, []],
  [{}, ['ETCD_SYNCER_DEST_PASSWORD has no effect without --dest-user']],
  [
    { destUser: 'root:other' },
    ['ETCD_SYNCER_DEST_PASSWORD has no effect: --dest-user includes a password'],
  ],
  [
    { destUser: 'root', destPasswordFile: '/nowhere' },
    ['ETCD_SYNCER_DEST_PASSWORD has no effect: --dest-password-file takes precedence'],
  ],
])('warns about a password variable only if it is ignored: %j', (flags, expected) => {
  expect(warningsOf('raft', flags, { ETCD_SYNCER_DEST_PASSWORD: 'secret' })).toEqual(expected);
});

test('warns about world-readable files that contain secrets', () => {
  const open = fileWith('secret', 0o644);
  const config = fileWith('source-user: root:secret\n', 0o644);
  const flags = { config, httpTokenFile: open, destCacert: open, destKey: fileWith('key', 0o640) };
  expect(warningsOf('raft', flags)).toEqual([
    `${config} (with the password in source-user) is readable by every user of this host`,
    `${open} (--http-token-file) is readable by every user of this host`,
  ]);
});

test('the report shows the origin of each value, and no password', () => {
  const config = fileWith(
    'source: watch\nlease-ttl-floor: 1m\njoin: true\ndest-user: root:hunter2\n',
  );
  const environment = { ETCD_SYNCER_PREFIX: 'a/,b/', ETCD_SYNCER_SOURCE_PASSWORD: 'hunter2' };
  const report = reportSettings(
    loadSettings({ config, sourceUser: 'ann' }, environment),
    environment,
  );
  expect(Object.fromEntries(report.map(({ name, ...rest }) => [name, rest]))).toMatchObject({
    'source-user': { value: 'ann', origin: 'flag', ignored: false },
    'source-password': { value: '********', from: 'ETCD_SYNCER_SOURCE_PASSWORD', ignored: false },
    prefix: { value: ['a/', 'b/'], origin: 'variable', from: 'ETCD_SYNCER_PREFIX' },
    'lease-ttl-floor': { value: '1m', origin: 'file', from: `${config}:2:18` },
    'dest-user': { value: 'root:********' },
    'dest-cert': { value: null, origin: 'default' },
    'data-dir': { value: 'etcd-syncer.data', origin: 'default' },
    join: { value: true, ignored: true },
  });
  expect(report.map(({ name }) => name)).not.toContain('listen-peer-urls');
  expect(JSON.stringify(report)).not.toContain('hunter2');
});

test('a mistyped key in the config file gets a suggestion', () => {
  const config = fileWith('dest-endpoint: b:2379\n');
  expect(() => loadConfig({ config }, {})).toThrow('did you mean dest-endpoints?');
});

test('every duration option says which bare numbers are plausible', () => {
  const durations = Object.values(OPTIONS).filter(each => each.placeholder === '<duration>');
  expect(durations.filter(each => each.plausibleSeconds === undefined)).toEqual([]);
});
