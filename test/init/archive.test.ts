import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { fingerprintOf, readIdentities } from '../../src/history/archive/format/keys.ts';
import { FolderStore } from '../../src/history/archive/stores/folder-store.ts';
import { prepareArchive } from '../../src/init/archive.ts';
import { archiveAccess } from '../../src/init/archive-access.ts';
import { refuseForeignArchive } from '../../src/init/archive-plan.ts';
import type { SourceFacts } from '../../src/init/facts.ts';
import { NewFiles } from '../../src/init/new-files.ts';
import { plan } from '../../src/init/plan.ts';
import { readGiven } from '../../src/init/request.ts';
import { type Case, factsOf, USED } from './facts.ts';

const BUCKET = 's3://backups/prod';
const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p';
const SOURCE = { sourceEndpoints: ['http://a:2379'] };

function besideStandby({ given, ...rest }: Case = {}): SourceFacts {
  const newKey = { recipient: RECIPIENT, path: '/key' };
  const archive = { isContinued: false, allowsDeletes: true, newKey };
  return { ...factsOf({ ...rest, given: { archive: BUCKET, ...given } }), archive };
}

function alone(each: Case = {}): SourceFacts {
  const { given, config, ...facts } = besideStandby(each);
  const { destEndpoints: _, ...rest } = given;
  return { ...facts, given: rest, config: { ...config, destEndpoints: [] }, dest: undefined };
}

function settingsOf(facts: SourceFacts): Record<string, unknown> {
  return Object.assign({}, ...plan(facts).choices.map(({ settings }) => settings));
}

function temporaryFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-init-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

describe('the request', () => {
  test("takes the store's address from the variables, but never the private key", () => {
    const variables = { AWS_ENDPOINT_URL: 'http://s3:9000', ETCD_SYNCER_ARCHIVE_IDENTITY: '/key' };
    expect(readGiven({ ...SOURCE, archive: BUCKET }, variables).settings).toEqual({
      ...SOURCE,
      archive: BUCKET,
      archiveEndpoint: 'http://s3:9000',
    });
  });

  test.each([{ mode: 'mirror' }, { destPki: '/pki' }, { destCacert: '/ca.crt' }])(
    'with %j needs a standby',
    flags => {
      expect(() => readGiven({ ...SOURCE, archive: BUCKET, ...flags }, {})).toThrow(
        'the standby is not known',
      );
    },
  );
});

describe('the plan', () => {
  test('for an archive alone has a learner, and nothing about a standby', () => {
    expect(settingsOf(alone())).toEqual({
      source: 'raft',
      sourceEndpoints: ['http://10.0.0.1:2379'],
      archive: BUCKET,
      archiveRecipient: [RECIPIENT],
      archiveRetention: '30d',
      join: true,
      listenPeerUrls: ['http://10.1.0.9:2390'],
      historyRetention: '24h',
      dataDir: '/data',
    });
  });

  test.each([
    ['on request', alone({ given: { source: 'watch' } })],
    ['for a managed cluster', alone({ source: { contents: { ...USED, manager: 'k3s' } } })],
    ['if another learner has the slot', { ...alone(), isLearnerSlotTaken: true }],
    ['beside a standby', besideStandby({ given: { source: 'watch' } })],
  ])('has a watch with a history %s', (_, facts) => {
    const settings = settingsOf(facts);
    expect(settings).toMatchObject({ source: 'watch', historyRetention: '24h', archive: BUCKET });
    expect(settings).not.toHaveProperty('join');
  });

  test.each(['mirror', 'replica'])("in %s mode only adds to the pair's settings", mode => {
    expect(settingsOf(besideStandby({ given: { mode } }))).toEqual({
      ...settingsOf(factsOf({ given: { mode } })),
      archive: BUCKET,
      archiveRecipient: [RECIPIENT],
      archiveRetention: '30d',
    });
  });

  test('needs the root role, also for a watch', () => {
    const facts = alone({ given: { source: 'watch' }, source: { contents: undefined } });
    expect(() => plan(facts)).toThrow('lacks the root role');
  });
});

describe('an archive that exists', () => {
  const keys = [fingerprintOf(RECIPIENT)];
  const given = { archiveRecipient: [RECIPIENT] };

  test('must belong to one of the clusters', () => {
    refuseForeignArchive(alone({ given }), { cluster: 0xan, keys });
    refuseForeignArchive(besideStandby({ given }), { cluster: 0xbn, keys });
    expect(() => refuseForeignArchive(alone({ given }), { cluster: 0xbn, keys })).toThrow(
      'is the archive of cluster b',
    );
  });

  test('gets no second key by default', () => {
    expect(() => refuseForeignArchive(alone(), { cluster: 0xan, keys })).toThrow(
      'set --archive-recipient',
    );
  });
});

describe('a new folder', () => {
  function setUp(folder = 'archive') {
    const dir = temporaryFolder();
    const facts = alone({ given: { archive: join(dir, folder) } });
    const prepare = (files = new NewFiles()) => prepareArchive(join(dir, 'a.yaml'), facts, files);
    return { dir, prepare, key: join(dir, 'a.archive-key.txt') };
  }

  test('gets a private key, which a run after an interruption uses again', async () => {
    const { prepare, key } = setUp();
    const recipient = (await prepare())?.newKey?.recipient ?? '';
    expect((await prepare())?.newKey?.recipient).toBe(recipient);
    expect(await readIdentities(key)).toMatchObject([{ fingerprint: fingerprintOf(recipient) }]);
    expect(statSync(key).mode & 0o777).toBe(0o600);
  });

  test('leaves a file alone that is not such a key', async () => {
    const { prepare, key } = setUp();
    writeFileSync(key, 'encrypted');
    await expect(prepare()).rejects.toThrow('may be the only key of an archive');
  });

  test('is removed with the key after a failed attempt', async () => {
    const { dir, prepare } = setUp();
    {
      using files = new NewFiles();
      await prepare(files);
    }
    expect(readdirSync(dir)).toEqual([]);
  });

  test('is not created in place of a volume', async () => {
    const { dir, prepare } = setUp('volume/archive');
    await expect(prepare()).rejects.toThrow('mount or create it');
    expect(existsSync(join(dir, 'volume'))).toBe(false);
  });
});

describe('the systemd unit', () => {
  const accessTo = (url: string, dir = temporaryFolder(), variables = {}): string[] =>
    archiveAccess(join(dir, 'config.yaml'), url, { HOME: dir, ...variables }, new NewFiles());

  test('may write to a folder, unless its sandbox hides it', () => {
    expect(accessTo('/mnt/100% "safe"')).toContain('ReadWritePaths="-/mnt/100%% \\"safe\\""');
    expect(() => accessTo('/root/archive')).toThrow('sandbox hides');
  });

  test.runIf(process.getuid?.() === 0)('can read what root has added to its folder', async () => {
    const dir = temporaryFolder();
    chownSync(dir, 1_234, 1_234);
    await new FolderStore(dir).create('keys/a', Buffer.from('a'), new AbortController().signal);
    const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
    expect(names.map(name => statSync(join(dir, name)).uid)).toEqual([1_234, 1_234, 1_234]);
  });

  test("needs nothing for a host's role, and gets a copy of a profile", () => {
    const dir = temporaryFolder();
    const file = join(dir, 'profile');
    writeFileSync(file, '');
    expect(accessTo(BUCKET)).toEqual([]);
    expect(accessTo(BUCKET, dir, { AWS_SHARED_CREDENTIALS_FILE: file })).toEqual([
      `LoadCredential=init-aws_shared_credentials_file:${file}`,
      'Environment=AWS_SHARED_CREDENTIALS_FILE=/run/credentials/%n/init-aws_shared_credentials_file',
    ]);
  });

  test("gets a copy of the store's CA, and not the path that its sandbox may hide", () => {
    const dir = temporaryFolder();
    const file = join(dir, 'ca.crt');
    writeFileSync(file, '');
    expect(accessTo(BUCKET, dir, { AWS_CA_BUNDLE: file })).toEqual([
      `LoadCredential=init-aws_ca_bundle:${file}`,
      'Environment=AWS_CA_BUNDLE=/run/credentials/%n/init-aws_ca_bundle',
    ]);
  });

  test('gets the variables in a private file, unless they expire', () => {
    const dir = temporaryFolder();
    const key = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'a"$b' };
    const file = join(dir, 'config.credentials/aws.env');
    expect(accessTo(BUCKET, dir, key)).toEqual([`EnvironmentFile=${file}`]);
    expect(readFileSync(file, 'utf8')).toBe(
      'AWS_ACCESS_KEY_ID="id"\nAWS_SECRET_ACCESS_KEY="a\\"\\$b"\n',
    );
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(() => accessTo(BUCKET, dir, { ...key, AWS_SESSION_TOKEN: 't' })).toThrow('will expire');
  });
});
