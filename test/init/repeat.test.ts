import {
  appendFileSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { toSyncerError } from '../../src/base/errors/errors.ts';
import { readSecretFile } from '../../src/base/secret-file.ts';
import { beginDryRun } from '../../src/base/util/dry-run.ts';
import { configText } from '../../src/init/config-text.ts';
import { readExisting } from '../../src/init/existing.ts';
import { exists, NewFiles } from '../../src/init/new-files.ts';
import { PASSED_LINE, recordText } from '../../src/init/record.ts';
import {
  type InitFlags,
  inheritedPasswordVariable,
  readGiven,
  type Settings,
} from '../../src/init/request.ts';

const [A, B, C] = ['http://10.0.0.1:2379', 'http://10.0.0.2:2379', 'http://10.1.0.1:2379'] as const;
const PAIR = { sourceEndpoints: A, destEndpoints: C };

function temporaryFolder() {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-repeat-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const put = (name: string, text = ''): string => {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), text);
    return join(dir, name);
  };
  return { dir, put };
}

/** The file that an `init` with these flags has written, and its repetition. */
function setUp(first: InitFlags, chosen: Settings = {}, hasRecord = true) {
  const { dir, put } = temporaryFolder();
  const { settings, passwords } = readGiven({ ...PAIR, ...first }, {});
  const all = {
    mode: 'mirror',
    checkInterval: '6h',
    dataDir: join(dir, 'a.data'),
    ...settings,
    ...(passwords.source && { sourcePasswordFile: put('password', `${passwords.source}\n`) }),
    ...chosen,
  };
  const record = recordText(settings, first, all, new Date(1_000_000));
  const out = put(
    'a.yaml',
    configText([{ reason: 'x', settings: all }]) + (hasRecord ? record : ''),
  );
  const repeat = (flags: InitFlags = first, variables = {}) =>
    readExisting(out, readGiven({ ...PAIR, ...flags }, {}), flags, variables);
  return { out, put, repeat };
}

describe('a request agrees with the file', () => {
  test.each<[string, InitFlags, Settings, InitFlags?]>([
    ['that lists the other members', {}, { sourceEndpoints: [A, B] }],
    ["in which the members' URLs replace a balancer", {}, { sourceEndpoints: [B] }],
    [
      "that keeps init's own user",
      { destKeepUsers: 'a' },
      { destKeepUsers: ['a', 'etcd-syncer-standby'] },
    ],
    ['to which the operator has added', { prefix: '/a' }, { leaseGrace: '5m' }],
    ['whose PKI folder is gone', { sourcePki: '/gone' }, { sourceCacert: '/ca.crt' }],
    ['that has its password', { sourceUser: 'root:old' }, {}],
    ['that has chosen the same, in another unit', {}, {}, { checkInterval: '360m' }],
    ['that was edited to match', { prefix: '/a' }, { prefix: ['/b'] }, { prefix: '/b' }],
    ['that has the same data directory', { dataDir: 'here' }, {}],
  ])('%s', async (_, first, chosen, second) => {
    expect(await setUp(first, chosen).repeat(second)).toBeDefined();
  });
});

describe('a request differs', () => {
  test.each<[InitFlags, InitFlags, string, string | null, string | null]>([
    [{ prefix: '/a' }, { prefix: '/b' }, 'prefix', '/a', '/b'],
    [{ prefix: '/a' }, {}, 'prefix', '/a', null],
    [{}, { prefix: '/a' }, 'prefix', null, '/a'],
    [{ checkInterval: '1h' }, {}, 'check-interval', '1h', null],
    [{}, { mode: 'replica' }, 'mode', 'mirror', 'replica'],
    [{}, { sourceEndpoints: B }, 'source-endpoints', A, B],
    [{ destKeepUsers: 'a,b' }, { destKeepUsers: 'a' }, 'dest-keep-users', 'a,b', 'a'],
    [{ sourcePki: '/gone' }, {}, 'source-pki', '(a folder)', null],
    [
      { sourceUser: 'root:old' },
      { sourceUser: 'root:new' },
      'source-password',
      '(hidden)',
      '(hidden)',
    ],
  ])('from %j as %j', async (first, second, setting, existing, requested) => {
    await expect(setUp(first).repeat(second)).rejects.toMatchObject({
      code: 'CONFIG_FILE',
      message: expect.not.stringMatching(/\b(old|new)\b/),
      result: { changed: false, differences: [{ setting, existing, requested }] },
    });
  });

  test('from a file in which the operator has changed a given setting', async () => {
    await expect(setUp({ prefix: '/a' }, { prefix: ['/b'] }).repeat()).rejects.toThrow(
      '\n  - prefix: /b\n  + prefix: /a',
    );
  });

  test('from a file without a record only if it lacks what is replicated', async () => {
    const { repeat } = setUp({ prefix: '/a' }, {}, false);
    expect(await repeat()).toBeDefined();
    await expect(repeat({})).rejects.toThrow('- prefix: /a');
  });

  test("in the store's access key", async () => {
    const { put, repeat } = setUp({});
    put('a.credentials/aws.env', 'AWS_SECRET_ACCESS_KEY="old"\n');
    expect(await repeat({}, { AWS_SECRET_ACCESS_KEY: 'old', AWS_PAGER: 'cat' })).toBeDefined();
    await expect(repeat({}, { AWS_SECRET_ACCESS_KEY: 'new' })).rejects.toThrow(
      /- AWS_SECRET_ACCESS_KEY: \(hidden\)\n.*\(hidden\)$/,
    );
  });

  test.each([
    ['password', 'old\n', 'new\n', '- contents: (hidden)'],
    [
      'init.conf',
      '[Service]\nLoadCredential=a:/a\n',
      '[Service]\nLoadCredential=a:/b\n',
      '- LoadCredential: a:/a\n  + LoadCredential: a:/b',
    ],
    [
      'init.conf',
      '[Service]\nEnvironment=PASSWORD=old\n',
      '[Service]\n',
      '- Environment: (hidden)',
    ],
    [
      'init.conf',
      '[Service]\nEnvironment=KEY=/run/credentials/%n/init-key PASSWORD=old\n',
      '[Service]\n',
      '- Environment: (hidden)',
    ],
  ])('from another file, %s, without showing a secret', async (name, existing, wanted, diff) => {
    const path = temporaryFolder().put(name, existing);
    const { message } = await Promise.try(() => new NewFiles().write(path, wanted)).then(
      () => new Error('written'),
      toSyncerError,
    );
    expect(message).toContain(diff);
    expect(message).not.toMatch(/\b(old|new)\b/);
  });
});

describe('a repetition is checked again', () => {
  test("until this configuration's service has run", async () => {
    const { put, repeat } = setUp({});
    put('a.emergency-kit/config.yaml');
    expect(await repeat()).toMatchObject({ isSettled: false });
    utimesSync(put('a.data/last-run.yaml'), 1, 1);
    expect(await repeat()).toMatchObject({ isSettled: false });
    put('a.data/last-run.yaml');
    expect(await repeat()).toMatchObject({ isSettled: true });
  });

  test('and then only warns about files that are gone', async () => {
    const { out, put, repeat } = setUp({});
    put('a.data/last-run.yaml');
    put('a.gateway.files');
    expect((await repeat())?.warnings).toEqual([
      expect.stringContaining(`init --renew --config=${out}`),
      expect.stringContaining('a.gateway.yaml is missing'),
    ]);
    put('a.emergency-kit/config.yaml');
    put('a.gateway.yaml');
    expect((await repeat())?.warnings).toEqual([]);
  });

  test('unless the first run was ready and complete', async () => {
    const { out, put, repeat } = setUp({});
    appendFileSync(out, PASSED_LINE);
    expect(await repeat()).toMatchObject({ isSettled: false });
    put('a.emergency-kit/config.yaml');
    expect(await repeat()).toMatchObject({ isSettled: true });
  });
});

test('a lost certificate is reported with a remedy', async () => {
  const { dir, put } = temporaryFolder();
  put('ca.crt');
  const { repeat } = setUp({ sourcePki: dir }, { sourceCacert: join(dir, 'lost.crt') });
  await expect(repeat()).rejects.toThrow(/lost\.crt, which is missing: restore/);
});

test.runIf(process.getuid?.() === 0).each([
  [65_534, 65_534],
  [0, 0],
])("root's new files beside a configuration of user %i belong to %i", async (owner, expected) => {
  const [{ dir, put }, units] = [temporaryFolder(), temporaryFolder()];
  const out = put('a.yaml');
  chownSync(dir, 65_534, 65_534);
  chownSync(out, owner, owner);
  const [kitFile, dropIn] = [join(dir, 'kit/config.yaml'), join(units.dir, 'a.d/init.conf')];
  using files = new NewFiles();
  for (const path of [kitFile, dropIn]) files.write(path, 'text');
  expect(await files.keepBeside(out)).toEqual([kitFile, dropIn]);
  const owners = [dirname(kitFile), kitFile, dropIn].map(path => statSync(path).uid);
  expect(owners).toEqual([expected, expected, 0]);
});

test('a dry run can read the files that it does not write', () => {
  const { dir, put } = temporaryFolder();
  const [old, fresh] = [put('old', 'first'), join(dir, 'folder/new')];
  {
    using _ = beginDryRun();
    using files = new NewFiles();
    files.write(fresh, 'secret');
    files.replace(old, 'second');
    expect(files.keep()).toEqual([fresh, old]);
    expect([fresh, old].map(path => readSecretFile(path, 'CONFIG_FILE'))).toEqual([
      'secret',
      'second',
    ]);
    expect(readdirSync(dir)).toEqual(['old']);
  }
  expect([exists(fresh), readSecretFile(old, 'CONFIG_FILE')]).toEqual([false, 'first']);
});

test.each([
  [{}, { ETCDCTL_USER: 'root:a' }, 'ETCDCTL_USER'],
  [{}, { ETCDCTL_USER: 'root', ETCDCTL_PASSWORD: 'a' }, 'ETCDCTL_PASSWORD'],
  [{ sourceUser: 'root:b' }, { ETCDCTL_USER: 'root:a' }, undefined],
  [{}, { ETCDCTL_USER: 'root:a', ETCD_SYNCER_SOURCE_USER: 'root:b' }, undefined],
])('with %j and %j, the password is from %s', (flags, variables, expected) => {
  expect(inheritedPasswordVariable(flags, variables)).toBe(expected);
});
