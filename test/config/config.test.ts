import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { modeOf } from '../../src/cli/modes.ts';
import { keyFilterOf } from '../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig, loadLogin, loadPassword } from '../../src/config/load.ts';
import { advertiseUrls } from '../../src/config/own-urls.ts';
import { requireMirrorConfig, requireReplicaOptions } from '../../src/config/required.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';

function withFile(text: string, use: (path: string) => void): void {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-config-'));
  try {
    const path = join(dir, 'config.yaml');
    writeFileSync(path, text);
    use(path);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

test('the order of precedence is flag, environment, file, default', () => {
  withFile('lease-ttl-floor: 1m\nname: from-file\nprefix: [/a/, /b/]\n', path => {
    const environment = {
      ETCD_SYNCER_NAME: 'from-environment',
      ETCD_SYNCER_MAX_REQUEST_BYTES: '2MiB',
    };
    const config = loadConfig({ config: path, leaseTtlFloor: '90s' }, environment);
    expect(config).toMatchObject({
      leaseTtlFloor: 90,
      name: 'from-environment',
      prefix: ['/a/', '/b/'],
      maxRequestBytes: 2 * 1024 * 1024,
      maxTxnOps: 128,
      auth: 'replicate',
    });
  });
});

test.each([
  [{ leaseTtlFloor: 'soon' }, {}, '--lease-ttl-floor'],
  [{}, { ETCD_SYNCER_AUTH: 'maybe' }, 'ETCD_SYNCER_AUTH'],
  [{ listenPeerUrls: ['10.0.0.1'] }, {}, '--listen-peer-urls'],
])('the error for an invalid value says where it was set: %j %j', (flags, environment, from) => {
  expect(() => loadConfig(flags, environment)).toThrow(
    expect.objectContaining({ code: 'CONFIG_INVALID' }),
  );
  expect(() => loadConfig(flags, environment)).toThrow(from);
});

test('ignores spaces around commas and the trailing slash of a URL', () => {
  const environment = { ETCD_SYNCER_SOURCE_ENDPOINTS: 'https://a:2379/ , b:2379' };
  const flags = { listenPeerUrls: ['http://c:2390/, http://d:2390'] };
  expect(loadConfig(flags, environment)).toMatchObject({
    sourceEndpoints: ['https://a:2379', 'b:2379'],
    listenPeerUrls: ['http://c:2390', 'http://d:2390'],
  });
});

test.each([
  { sourceEndpoints: ['127.0.0.1:23790', '127.0.0.1:237900'] },
  { listenPeerUrls: ['http://127.0.0.1:237900'] },
  { httpUrl: 'http://[::1:9380' },
  { httpListen: '127.0.0.1:93800' },
])('rejects an invalid address: %j', flags => {
  expect(() => loadConfig(flags, {})).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
});

test('accepts an https URL without a port, and rejects a log size of 0 and conflicting destination prefixes', () => {
  expect(loadConfig({ destEndpoints: ['https://etcd.example.com'] }, {})).toMatchObject({
    destEndpoints: ['https://etcd.example.com'],
  });
  const refused = expect.objectContaining({ code: 'CONFIG_INVALID' });
  expect(() => loadConfig({ logMaxSize: '0' }, {})).toThrow(refused);
  const config = loadConfig({ prefix: ['a/'], destPrefix: 'b/', noDestPrefix: true }, {});
  expect(() => keyFilterOf(config)).toThrow(refused);
});

test('quotes an invalid value in the error, unless it may contain a password', () => {
  const quotedOnce = /: listen-peer-urls must be http\(s\):\/\/host:port, not "b:2"$/;
  expect(() => loadConfig({ listenPeerUrls: ['http://a:1,b:2'] }, {})).toThrow(quotedOnce);
  const flags = { sourcePeers: ['http://root:sec,ret@a:2380'] };
  expect(() => loadConfig(flags, {})).toThrow(/http\(s\):\/\/host:port$/);
});

test.each([
  { destEndpoints: ['http://10.0.0.1:2379,http://root:secret@10.0.0.2:2379'] },
  { sourceEndpoints: ['root:secret@10.0.0.1:2379'] },
  { referenceMember: 'https://root:secret@10.0.0.1:2379' },
  { sourcePeers: ['http://root:secret@10.0.0.1:2380'] },
  { instanceUrl: 'http://root:secret@10.0.0.1:9380' },
])('rejects credentials in a URL, naming the flags to use and hiding the password: %j', flags => {
  const message = expect.stringMatching(/--source-user or --dest-user$/);
  const refusal = expect.objectContaining({ code: 'CONFIG_INVALID', message });
  expect(() => loadConfig(flags, {})).toThrow(refusal);
  expect(() => loadConfig(flags, {})).not.toThrow('secret');
});

test.each([
  [{ haLeaseTtl: '1500ms' }, 'whole seconds'],
  [{ haLeaseTtl: '0' }, 'at least 1s'],
  [{ leaseTtlFloor: '2500ms' }, 'whole seconds'],
  [{ checkInterval: '720h' }, '596h or less'],
  [{ sourceElectionTimeout: '5000' }, 'write milliseconds with their unit, as in 5000ms'],
])('the error for an unusable duration says what is allowed: %j', (flags, allowed) => {
  expect(() => loadConfig(flags, {})).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  expect(() => loadConfig(flags, {})).toThrow(allowed);
});

const RUNNABLE: GivenFlags = { destEndpoints: ['b:2379'], sourceEndpoints: ['a:2379'] };
const HA_INSTANCE: GivenFlags = { ...RUNNABLE, ha: 'true', join: 'true', httpTokenFile: 'token' };

async function validateFlags(flags: GivenFlags): Promise<void> {
  await requireMirrorConfig(loadConfig(flags, {}), {});
}

test('`run`, `config` and `preflight` refuse a TLS listener without a certificate', () => {
  const validate = (flags: GivenFlags) => () => {
    const config = loadConfig({ ...RUNNABLE, ...flags }, {});
    modeOf(config).validateOptions(config);
  };
  const secure = { listenPeerUrls: 'http://a:3,https://a:4' };
  const peerFiles = { peerCertFile: 'a.crt', peerKeyFile: 'a.key' };
  expect(validate(secure)).toThrow('--peer-cert-file');
  expect(validate({ ...secure, ...peerFiles })).not.toThrow();
  expect(validate({ ...secure, source: 'watch' })).not.toThrow();
  expect(validate({ httpClientCaFile: 'ca.crt' })).toThrow('--http-cert-file');

  const replica = {
    mode: 'replica',
    standbyPeers: 'https://s:1',
    standbyListenPeerUrls: 'https://a:1,https://a:2',
  };
  const standbyFiles = { standbyPeerCertFile: 'a.crt', standbyPeerKeyFile: 'a.key' };
  expect(validate(replica)).toThrow('--standby-peer-cert-file');
  expect(validate({ ...replica, ...standbyFiles })).not.toThrow();
  expect(validate({ ...replica, ...peerFiles })).not.toThrow();
  expect(validate({ ...replica, ...standbyFiles, ...secure })).toThrow('--peer-cert-file');
});

test('refuses to advertise a wildcard address, at which members would dial themselves', async () => {
  const refusal = {
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('--initial-advertise-peer-urls'),
  };
  for (const url of ['http://0.0.0.0:2390', 'https://[::]:2390', 'http://[0:0::0]:2390']) {
    const listening = { ...RUNNABLE, listenPeerUrls: [url] };
    await expect(validateFlags(listening)).rejects.toMatchObject(refusal);
    const replica = { mode: 'replica', sourceEndpoints: 'a:1', listenPeerUrls: [url] };
    expect(() => requireReplicaOptions(loadConfig(replica, {}))).toThrow(
      '--initial-advertise-peer-urls',
    );
    const advertising = { ...RUNNABLE, initialAdvertisePeerUrls: [url] };
    await expect(validateFlags(advertising)).rejects.toMatchObject(refusal);
    const initialAdvertisePeerUrls = ['http://10.0.0.9:2390'];
    const flags = { ...listening, initialAdvertisePeerUrls };
    await validateFlags(flags);
    expect(advertiseUrls(loadConfig(flags, {}))).toEqual(initialAdvertisePeerUrls);
  }
});

test.each<[GivenFlags, string]>([
  [
    { ...RUNNABLE, destEndpoints: [] },
    '--dest-endpoints is required: set it to the client URLs of the destination',
  ],
  [{ ...RUNNABLE, prefix: ['a/', 'a/b/'] }, '--prefix'],
  [{ ...RUNNABLE, destPrefix: 'b/', noDestPrefix: 'true' }, '--no-dest-prefix'],
  [{ ...RUNNABLE, maxTxnOps: '1' }, '--max-txn-ops'],
  [
    { ...RUNNABLE, peerCertAllowedCn: 'a', peerCertAllowedHostname: 'b' },
    'cannot be used together',
  ],
  [{ ...RUNNABLE, peerCertAllowedCn: 'a' }, '--peer-trusted-ca-file'],
  [{ ...RUNNABLE, destUser: 'root' }, '--dest-password-file'],
  [{ ...RUNNABLE, destCert: 'our.crt' }, 'only our.crt is given'],
  [{ ...RUNNABLE, sourceEndpoints: [], checkInterval: '6h' }, '--check-interval'],
  [{ ...HA_INSTANCE, join: 'false' }, '--join'],
  [{ ...HA_INSTANCE, sourceEndpoints: [] }, '--source-endpoints'],
  [{ ...HA_INSTANCE, httpTokenFile: undefined }, '--http-token-file'],
  [{ ...HA_INSTANCE, httpListen: '0.0.0.0:9380' }, '--instance-url'],
])('rejects incomplete or conflicting options before starting: %j', async (flags, expectedText) => {
  await validateFlags(RUNNABLE);
  await validateFlags(HA_INSTANCE);
  await expect(validateFlags(flags)).rejects.toThrow(expectedText);
});

test('durations are exact to the millisecond', () => {
  const flags = { haLeaseTtl: '2000ms', leaseTtlFloor: '8.2m', checkInterval: '2.2h' };
  expect(loadConfig(flags, {})).toMatchObject({
    haLeaseTtl: 2,
    leaseTtlFloor: 492,
    checkInterval: 7_920,
  });
});

test.each<[GivenFlags, Readonly<Record<string, unknown>>]>([
  [{ leaseTtlFloor: '1h30m' }, { leaseTtlFloor: 5_400 }],
  [{ leaseTtlFloor: '10m0s' }, { leaseTtlFloor: 600 }],
  [{ leaseTtlFloor: '10 min' }, { leaseTtlFloor: 600 }],
  [{ checkInterval: '1d' }, { checkInterval: 86_400 }],
  [{ logMaxSize: '8Gi' }, { logMaxSize: 8 * 1024 ** 3 }],
  [{ logMaxSize: '8G' }, { logMaxSize: 8e9 }],
  [{ maxRequestBytes: '1.5MB' }, { maxRequestBytes: 1_500_000 }],
  [{ maxRequestBytes: '4096' }, { maxRequestBytes: 4_096 }],
  [
    { logLevel: 'INFO', auth: 'Skip' },
    { logLevel: 'info', auth: 'skip' },
  ],
  [{ logLevel: 'WARNING' }, { logLevel: 'warn' }],
  [{ httpListen: 'http://127.0.0.1:9380/' }, { httpListen: '127.0.0.1:9380' }],
  [{ httpListen: ':9380' }, { httpListen: '0.0.0.0:9380' }],
  [{ dataDir: '~/standby' }, { dataDir: new DataDir(join(homedir(), 'standby')) }],
  [{ destCacert: '~/ca.pem' }, { destCacert: join(homedir(), 'ca.pem') }],
])('accepts the notations of Go, Kubernetes and shells: %j', (flags, values) => {
  expect(loadConfig(flags, {})).toMatchObject(values);
});

test.each([
  [{ httpListen: 'https://127.0.0.1:9380' }, '--http-cert-file'],
  [{ dataDir: '~operator/standby' }, 'full path'],
  [{ leaseTtlFloor: '10m5' }, '1h30m'],
  [{ logLevel: 'loud' }, 'trace, debug, info, warn or error'],
])('the error for an ambiguous value says what is allowed: %j', (flags, allowed) => {
  expect(() => loadConfig(flags, {})).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  expect(() => loadConfig(flags, {})).toThrow(allowed);
});

test('keeps using a data directory that an older release created under a literal ~', () => {
  const before = process.cwd();
  withFile('', path => {
    process.chdir(dirname(path));
    try {
      mkdirSync('~/standby', { recursive: true });
      expect(loadConfig({ dataDir: '~/standby' }, {}).dataDir.path).toBe('~/standby');
    } finally {
      process.chdir(before);
    }
  });
});

test.each([
  ['carriage returns', '# ours\rname: a\rprefix: [b]\r'],
  ['carriage returns and line feeds', 'name: a\r\nprefix: [b]\r\n'],
  ['a byte order mark', '\ufeffname: a\nprefix: [b]\n'],
  ['no space after the colon', 'name:a\nprefix:[b]\n'],
  ['no-break spaces', 'name:\u00a0a\nprefix\u00a0:\u00a0[b]\n'],
  ['a full-width colon', 'name：a\nprefix： [b]\n'],
  ['tabs', 'name:\ta\nprefix:\t[b]\n'],
])('reads a file with %s like a normal one', (_, text) => {
  withFile(text, path => {
    expect(loadConfig({ config: path }, {})).toMatchObject({ name: 'a', prefix: ['b'] });
  });
});

test.each([
  ['name: a\ndata-dir: “/var/lib/x”\n', /:2:11: data-dir has typographic quotes/],
  ['name: a\ndata-dir: $HOME/x\n', /:2:11: data-dir .*variables are not expanded/],
  ['prefix: [“a”]\n', /:1:9: prefix has typographic quotes/],
  ['sourceEndpoints: a:1\n', /:1:18: unknown option sourceEndpoints: it is called source-endp/],
  ['name: a\n---\nname: b\n', /:2:.*remove the --- line/],
  ['My standby\nname: a\n', /:1:.*is not `name: value`/],
])(
  'rejects a file that does not mean what it appears to, and reports the line: %j',
  (text, message) => {
    withFile(text, path => {
      expect(() => loadConfig({ config: path }, {})).toThrow(message);
    });
  },
);

test.each([
  ['source:\n  endpoints: x', 'source must be a single value, not a mapping'],
  ['source: 10.0.0.1:2379', 'put addresses in --source-endpoints'],
  ['prefix:\n  - a:', 'prefix must be a list of plain values, not a mapping'],
  ['http-listen: [::1]:9380', 'put it in quotes'],
])('says what is wrong with the shape of %j', (text, message) => {
  withFile(text, config => expect(() => loadConfig({ config }, {})).toThrow(message));
});

test('reports the line of an unknown option, and rejects invalid YAML', () => {
  withFile('name: x\nnane: y\n', path => {
    expect(() => loadConfig({ config: path }, {})).toThrow(/config\.yaml:2:.*nane/);
  });
  withFile('name: [x\n', path => {
    expect(() => loadConfig({ config: path }, {})).toThrow(
      expect.objectContaining({ code: 'CONFIG_FILE' }),
    );
  });
});

test('treats an empty value in the file or the environment as unset', () => {
  withFile('prefix:\nexclude-prefix: null\nsource-user:\njoin: ~\nname: from-file\n', path => {
    const environment = {
      ETCD_SYNCER_NAME: '',
      ETCD_SYNCER_HA: '',
      ETCD_SYNCER_SOURCE_CACERT: '',
    };
    expect(loadConfig({ config: path }, environment)).toMatchObject({
      prefix: [],
      excludePrefix: [],
      sourceUser: undefined,
      join: false,
      name: 'from-file',
      ha: false,
      sourceCacert: undefined,
    });
  });
});

test('keeps strings in the file exactly as written', () => {
  withFile('prefix: [0x10, 007, true]\ndest-prefix: 1.0\njoin: True\nmax-txn-ops: 64\n', path => {
    const values = {
      prefix: ['0x10', '007', 'true'],
      destPrefix: '1.0',
      join: true,
      maxTxnOps: 64,
    };
    expect(loadConfig({ config: path }, {})).toMatchObject(values);
  });
});

test.each([
  ['prefix: {a: b}', 'CONFIG_INVALID'],
  ['prefix:\n  -', 'CONFIG_INVALID'],
  ['prefix: *all', 'CONFIG_FILE'],
  ['dest-user: root:secret\ndest-user: root:secret', 'CONFIG_FILE'],
  ['name: x\n  dest-user: root:secret', 'CONFIG_FILE'],
])('rejects a malformed file without quoting its contents: %j', (text, code) => {
  withFile(text, path => {
    const refusal = { code, message: expect.not.stringContaining('secret') };
    expect(() => loadConfig({ config: path }, {})).toThrow(expect.objectContaining(refusal));
  });
});

test('treats a list item in the file as one prefix, even if it contains a comma', () => {
  withFile('exclude-prefix: ["tenant, a/"]\nprefix: a/, b/\n', path => {
    const values = { excludePrefix: ['tenant, a/'], prefix: ['a/', 'b/'] };
    expect(loadConfig({ config: path }, {})).toMatchObject(values);
  });
});

test('reads a password from its file, without the line break, or from the environment', () => {
  withFile('secret\n', path => expect(loadPassword('NAME', path, {})).toBe('secret'));
  expect(loadPassword('NAME', undefined, { NAME: 'other' })).toBe('other');
});

test('a password variable overrides a password file set in the config file, but not one set by flag or variable', () => {
  withFile('file\n', password => {
    withFile(`dest-user: root\ndest-password-file: ${password}\n`, path => {
      const used = (flags: GivenFlags, environment: NodeJS.ProcessEnv): string | undefined =>
        loadLogin('dest', loadConfig({ config: path, ...flags }, environment), environment)
          .password;
      const environment = { ETCD_SYNCER_DEST_PASSWORD: 'variable' };
      expect(used({}, environment)).toBe('variable');
      expect(used({}, { ETCD_SYNCER_DEST_PASSWORD: '' })).toBe('file');
      expect(used({}, { ETCD_SYNCER_SOURCE_PASSWORD: 'variable' })).toBe('file');
      expect(used({ destPasswordFile: password }, environment)).toBe('file');
      const both = { ...environment, ETCD_SYNCER_DEST_PASSWORD_FILE: password };
      expect(used({}, both)).toBe('file');
    });
  });
});

test.each(['source', 'dest'] as const)(
  'the error for a %s user without a password says how to provide one',
  side => {
    const config = loadConfig({ [`${side}User`]: 'root' }, {});
    const variable = `ETCD_SYNCER_${side.toUpperCase()}_PASSWORD`;
    const login = { user: 'root', password: 'secret' };
    expect(loadLogin(side, config, { [variable]: 'secret' })).toEqual(login);
    expect(loadLogin(side, loadConfig({ [`${side}User`]: 'root:secret' }, {}), {})).toEqual(login);
    expect(() => loadLogin(side, config, { [variable]: '' })).toThrow(
      `--${side}-password-file, or set ${variable}`,
    );
  },
);
