import { mkdirSync, symlinkSync } from 'node:fs';
import { relative } from 'node:path';
import { describe, expect, test } from 'vitest';
import { keyFilterOf } from '../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig, loadSettings } from '../../src/config/load.ts';
import { type Config, OPTIONS } from '../../src/config/options.ts';
import { CertificateFolder } from '../kit/certs.ts';

/* Values that could be taken for something else. */

const DERIVED_HEADERS = [
  '# The options of the last start, for commands. Each start overwrites this file.',
  '# Written by `etcd-syncer init`.\n\n# This file is part of an emergency kit.',
];

function loadFile(text: string, flags: GivenFlags = {}): Config {
  using folder = new CertificateFolder();
  return loadConfig({ config: folder.write('config.yaml', text), ...flags }, {});
}

describe('an ambiguous value', () => {
  test.each([
    ['destPrefix', '', /is empty.*--no-dest-prefix/],
    ['historyRetention', '24', /write 24h or 24s/],
    ['historyRetention', '86400', /needs a unit/],
    ['checkInterval', '10', /write 10m or 10s/],
    ['leaseTtlFloor', '15', /write 15m or 15s/],
    ['haLeaseTtl', '2000', /write 2000ms or 2000s/],
    ['snapshotRateLimit', '100Mb', /write 100MB\/s or 100Mbit\/s/],
  ] as const)('is refused: %s=%j', (name, value, message) => {
    expect(() => loadConfig({ [name]: value }, {})).toThrow(message);
    expect(() => loadFile(`${OPTIONS[name].flag}: "${value}"`)).toThrow(message);
  });

  test('is not suspected in zero, or in a plausible number of seconds', () => {
    const config = loadConfig({ historyRetention: '0', leaseTtlFloor: '90' }, {});
    expect(config).toMatchObject({ historyRetention: 0, leaseTtlFloor: 90 });
  });

  test.each(DERIVED_HEADERS)(
    'keeps its meaning in a file that release 0.6.0 derived (%#)',
    header => {
      const config = loadFile(
        `${header}\nprefix: /app/\ndest-prefix: ""\nhistory-retention: "24"\nsnapshot-rate-limit: 100Mb`,
      );
      expect(config).toMatchObject({ historyRetention: 24, snapshotRateLimit: 100e6 });
      expect(keyFilterOf(config).text).toBe('[["/app/"],[],""]');
    },
  );
});

describe('an option that has been removed', () => {
  test("is refused in the operator's file, with advice", () => {
    expect(() => loadFile('join: true\npublish-name: true')).toThrow(
      /config.yaml:2:15: publish-name has been removed: delete this line/,
    );
    expect(() => loadFile('replica-url: http://a:9380')).toThrow('write instance-url instead');
  });

  test.each(DERIVED_HEADERS)('is ignored in a file that release 0.6.0 derived (%#)', header => {
    expect(loadFile(`${header}\npublish-name: true\njoin: true`).join).toBe(true);
  });
});

describe('an empty value', () => {
  test('in the file is unset, for every other option', () => {
    using folder = new CertificateFolder();
    const options = Object.values(OPTIONS).filter(({ flag }) => flag !== 'dest-prefix');
    const config = folder.write('config.yaml', options.map(({ flag }) => `${flag}: ""`).join('\n'));
    const given = loadSettings({ config }, {}).settings.filter(each => each.origin !== 'default');
    expect(given.map(({ name }) => name)).toEqual(['config']);
  });

  test("in a flag leaves the file's value in effect, but clears a list", () => {
    const config = loadFile('source-cacert: /ca\nprefix: /a/', { sourceCacert: '', prefix: '' });
    expect(config).toMatchObject({ sourceCacert: '/ca', prefix: [] });
  });

  test.each(['config', 'dataDir', 'httpUrl', 'httpListen'])(
    'is refused in the flag %s, so that a command does not act on another pair',
    name => expect(() => loadConfig({ [name]: '' }, {})).toThrow('must be'),
  );
});

describe('a relative data-dir', () => {
  test('is beside its file', () => {
    using folder = new CertificateFolder();
    const config = folder.write('config.yaml', 'data-dir: state');
    expect(loadConfig({ config }, {}).dataDir.path).toBe(folder.path('state'));
  });

  test('is refused if it leads to other data from the working directory', () => {
    using folder = new CertificateFolder();
    const path = relative(process.cwd(), folder.path('state'));
    // The file is deep enough that the path, with each of its `..`, stays inside the folder.
    const deep = 'x/'.repeat(path.split('/').length);
    for (const name of [deep, 'state']) mkdirSync(folder.path(name), { recursive: true });
    const config = folder.write(`${deep}config.yaml`, `data-dir: ${path}`);
    const beside = loadConfig({ config }, {}).dataDir.path;

    folder.write('state/identity.json', '{}');
    expect(() => loadConfig({ config }, {})).toThrow(`${folder.path('state')} has data`);
    expect(loadConfig({ config, dataDir: '/data' }, {}).dataDir.path).toBe('/data');

    mkdirSync(beside.replace(/state$/, ''), { recursive: true });
    symlinkSync(folder.path('state'), beside);
    expect(loadConfig({ config }, {}).dataDir.path).toBe(beside);
  });
});

describe('an address without a scheme', () => {
  const ENDPOINTS = { sourceEndpoints: 'a,http://b:1', destEndpoints: 'c:1' };

  test.each<[GivenFlags, Partial<Config>]>([
    [{}, { sourceEndpoints: ['a:2379', 'http://b:1'], destEndpoints: ['c:1'] }],
    [
      { sourceCacert: '/ca', referenceMember: 'a' },
      {
        sourceEndpoints: ['https://a:2379', 'http://b:1'],
        referenceMember: 'https://a:2379',
        destEndpoints: ['c:1'],
      },
    ],
    [{ destCacert: '/ca' }, { destEndpoints: ['https://c:1'] }],
    [{ destCert: '/cert' }, { destEndpoints: ['https://c:1'] }],
    [{ httpServerCaFile: '/ca', httpUrl: 'd:1' }, { httpUrl: 'https://d:1' }],
    [
      { source: 'zookeeper', sourceCacert: '/ca', sourceClientEndpoints: 'a' },
      { ensemble: ['https://a:2888', 'http://b:1'], sourceClientEndpoints: ['https://a:2181'] },
    ],
  ])('uses TLS if it has certificates: %j', (flags, expected) => {
    expect(loadConfig({ ...ENDPOINTS, ...flags }, {})).toMatchObject(expected);
  });
});
