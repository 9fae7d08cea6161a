import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';
import { findObstacle } from '../../src/init/added-learner.ts';
import { findFreePorts } from '../../src/init/host.ts';
import {
  describeUnread,
  portsOf,
  readNeighbors,
  refuseShared,
  refuseTakenAddress,
} from '../../src/init/neighbors.ts';

function setUp() {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-neighbors-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, 'named'));
  const write = (file: string, ...lines: string[]): void =>
    writeFileSync(join(dir, file), ['source-endpoints: [http://a:2379]', ...lines].join('\n'));
  const read = () =>
    readNeighbors(join(dir, 'own.yaml'), { ETCD_SYNCER_SEARCH_ROOT: join(dir, 'named') });
  return {
    dir,
    write,
    read,
    ports: () =>
      read()
        .files.flatMap(portsOf)
        .sort((a, b) => a - b),
  };
}

test('named configurations and the files beside --out reserve the ports that they would use', () => {
  const { write, ports } = setUp();
  write('named/replica.yaml', 'mode: replica', 'virtual-member-ports: 3001-3004');
  write('named/replica.gateway.yaml', 'metrics-addr: 0.0.0.0:9400');
  write(
    'watch.yml',
    'source: watch',
    'listen-peer-urls: http://[::1]:7',
    'http-listen: "[::1]:9390"',
  );
  expect(ports()).toEqual([2390, 3001, 3002, 3003, 3004, 9380, 9390, 9400, 23_790]);
});

test("a configuration's own files, the sample and other YAML files reserve nothing", () => {
  const { dir, write, read } = setUp();
  write('own.yaml');
  write('own.gateway.yaml');
  copyFileSync('deploy/systemd/config.yaml', join(dir, 'named/config.yaml'));
  writeFileSync(join(dir, 'compose.yaml'), 'services: {}\n');
  expect(read()).toEqual({ files: [], unread: [] });
});

test('a neighbor that cannot be read is reported, and the others still count', () => {
  const { dir, write, read, ports } = setUp();
  write('named/typo.yaml', 'http-lisen: 127.0.0.1:9381');
  mkdirSync(join(dir, 'unreadable.yaml'));
  write('good.yaml');
  expect(read().unread.map(describeUnread)).toEqual([
    expect.stringContaining(`could not read ${dir}/named/typo.yaml`),
    expect.stringContaining(`could not read ${dir}/unreadable.yaml`),
  ]);
  expect(ports()).toEqual([2390, 9380]);
});

test('a hand-added learner is declined with the file that has its port, or may have it', async () => {
  const { dir, write, read } = setUp();
  const obstacle = () => findObstacle('127.0.0.1', 2600, read());
  write('named/other.yaml', 'listen-peer-urls: http://127.0.0.1:2600');
  expect(await obstacle()).toContain(`${dir}/named/other.yaml has its port`);
  write('named/other.yaml', 'listen-peer-url: http://127.0.0.1:2600');
  expect(await obstacle()).toContain(`${dir}/named/other.yaml cannot be read`);
});

test('the next port is free of forty replicas that have never run', async () => {
  const { write, ports } = setUp();
  for (let i = 0; i < 40; i += 1)
    write(`named/pair${i}.yaml`, 'mode: replica', `listen-peer-urls: http://a:${2390 + 20 * i}`);
  expect(await findFreePorts('127.0.0.1', 2390, 20, ports())).toBeGreaterThanOrEqual(3190);
});

test('two names cannot share a data directory or an archive, but instances of one pair can', () => {
  const { write, read } = setUp();
  write('named/a.yaml', 'name: a', 'data-dir: /srv/a', 'archive: s3://backups/a/');
  const attempt = (flags: GivenFlags) => () => refuseShared(loadConfig(flags, {}), read());
  expect(attempt({ name: 'b', dataDir: '/srv/a/' })).toThrow(/the data-dir of .*a\.yaml/);
  expect(attempt({ archive: 's3://backups/a' })).toThrow(/the archive of .*a\.yaml/);
  expect(attempt({ archive: 's3://backups/ab' })).not.toThrow();
  expect(attempt({ archive: 's3://backups/a', archiveEndpoint: 'http://other' })).not.toThrow();
  expect(attempt({ name: 'a', archive: 's3://backups/a' })).not.toThrow();
});

test.each([
  ['s3://backups/a', 's3://backups/a/bases'],
  ['s3://backups/a', 's3://backups'],
  ['/srv/backups', '/srv/backups/b'],
  ['/srv/backups/a', '/srv/x/../backups/'],
])('beside the archive %s, another name cannot have %s', (other, archive) => {
  const { write, read } = setUp();
  write('named/a.yaml', 'name: a', 'data-dir: /srv/a', `archive: ${other}`);
  expect(() => refuseShared(loadConfig({ archive }, {}), read())).toThrow(
    /overlaps .* the archive of .*a\.yaml/,
  );
});

test('two names share a standby only if each takes a part of it', () => {
  const { write, read } = setUp();
  write('named/all.yaml', 'name: all', 'dest-endpoints: [http://b:2379, http://c:2379]');
  write('named/part.yaml', 'name: part', 'dest-endpoints: http://d:2379', 'prefix: /a/');
  const attempt = (flags: GivenFlags) => () =>
    refuseShared(loadConfig({ dataDir: '/srv/own', ...flags }, {}), read());
  expect(attempt({ destEndpoints: 'c:2379', prefix: '/b/' })).toThrow(/the standby of .*all\.yaml/);
  expect(attempt({ destEndpoints: 'd:2379' })).toThrow('set another --dest-endpoints');
  expect(attempt({ destEndpoints: 'd:2379', prefix: '/b/' })).not.toThrow();
  expect(attempt({ destEndpoints: 'e:2379' })).not.toThrow();
});

test("a given address must not be another name's", () => {
  const { write, read } = setUp();
  write('named/a.yaml', 'name: a', 'mode: replica', 'http-listen: 10.0.0.1:9380');
  const free = { name: 'b', httpListen: '10.0.0.2:9380', listenPeerUrls: 'http://0.0.0.0:2410' };
  const attempt = (flags: GivenFlags) => () =>
    refuseTakenAddress(loadConfig({ ...free, ...flags }, {}), read());
  expect(attempt({})).not.toThrow();
  expect(attempt({ httpListen: '10.0.0.1:9380' })).toThrow('set --http-listen');
  expect(attempt({ listenPeerUrls: 'http://0.0.0.0:2402' })).toThrow('set --listen-peer-urls');
});
