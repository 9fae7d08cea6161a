import { resolve } from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { withAnswers } from '../../src/cli/setup/init-questions.ts';
import { loadSettings, peerFilesOf, tlsFilesOf } from '../../src/config/load.ts';
import { configWarnings } from '../../src/config/warnings.ts';
import { type InitFlags, readGiven } from '../../src/init/request.ts';

const ENDPOINTS = { sourceEndpoints: ['http://a:2379'], destEndpoints: ['http://b:2379'] };
const ETCDCTL = {
  ETCDCTL_ENDPOINTS: 'c:2379,d:2379',
  ETCDCTL_CACERT: 'ca.crt',
  ETCDCTL_USER: 'root',
  ETCDCTL_PASSWORD: 'secret',
};

describe("etcdctl's variables", () => {
  test('describe the source', () => {
    expect(readGiven({ destEndpoints: ['b:2379'] }, ETCDCTL)).toEqual({
      settings: {
        sourceEndpoints: ['https://c:2379', 'https://d:2379'],
        sourceCacert: resolve('ca.crt'),
        sourceUser: 'root',
        destEndpoints: ['http://b:2379'],
      },
      passwords: { source: 'secret' },
    });
  });

  test('do not apply to ZooKeeper', () => {
    const flags = { source: 'zookeeper', destEndpoints: ['http://b:2379'] };
    expect(() => readGiven(flags, ETCDCTL)).toThrow('the ZooKeeper ensemble is not known');
    expect(readGiven({ ...flags, sourceClientEndpoints: 'zookeeper://a' }, ETCDCTL)).toEqual({
      settings: { ...flags, sourceClientEndpoints: ['a:2181'] },
      passwords: {},
    });
  });

  test("yield to flags and to etcd-syncer's variables", () => {
    const environment = {
      ...ETCDCTL,
      ETCD_SYNCER_SOURCE_USER: 'own',
      ETCD_SYNCER_SOURCE_PASSWORD: 'x',
    };
    expect(readGiven({ ...ENDPOINTS, sourcePki: '/pki' }, environment)).toEqual({
      settings: { ...ENDPOINTS, sourceUser: 'own' },
      passwords: { source: 'x' },
    });
  });

  test('draw a hint from other commands, unless their options are set', () => {
    const textsOf = (flags: InitFlags): string[] =>
      configWarnings(loadSettings(flags, ETCDCTL), ETCDCTL).map(({ text }) => text);
    expect(textsOf(ENDPOINTS)).toEqual([
      expect.stringMatching(/ETCDCTL_CACERT, ETCDCTL_USER.*--source-cacert, --source-user$/),
    ]);
    expect(textsOf({ ...ENDPOINTS, sourceCacert: 'ca.crt', sourceUser: 'root' })).toEqual([]);
  });
});

test("a missing CA file is named by its cluster's flag, also after a failback", () => {
  const { config } = loadSettings(ENDPOINTS, {});
  const flagsOf = (each: typeof config) =>
    [tlsFilesOf('source', each), peerFilesOf(each)].map(({ caFlag }) => caFlag);
  expect(flagsOf(config)).toEqual(['--source-cacert', '--peer-trusted-ca-file']);
  expect(flagsOf({ ...config, hasSwappedLogins: true })).toEqual([
    '--dest-cacert',
    '--standby-peer-trusted-ca-file',
  ]);
});

test('a password is split from its user at the first colon', () => {
  expect(readGiven({ ...ENDPOINTS, destUser: 'root:a:b' }, {})).toEqual({
    settings: { ...ENDPOINTS, destUser: 'root' },
    passwords: { dest: 'a:b' },
  });
});

test.each([[['']], [['/a/', '']], [['/a/,']]])('the empty prefix in %j is refused', given => {
  expect(() => readGiven({ ...ENDPOINTS, prefix: given }, {})).toThrow('--prefix has an empty');
  expect(() => readGiven({ ...ENDPOINTS, excludePrefix: given }, {})).toThrow(
    '--exclude-prefix has an empty',
  );
});

describe('missing input', () => {
  /** Types the next answer at each prompt. */
  function converse(flags: InitFlags, answers: string[], isTTY = true) {
    const [input, output] = [Object.assign(new PassThrough(), { isTTY }), new PassThrough()];
    const screen = { text: '' };
    output.on('data', (chunk: Buffer) => {
      screen.text += chunk;
      if (String(chunk).includes(': ')) setImmediate(() => input.write(answers.shift() ?? ''));
    });
    return {
      screen,
      result: withAnswers(flags, async each => readGiven(each, {}), { input, output }),
    };
  }

  test('is asked for on a terminal, and a password is not shown', async () => {
    const { screen, result } = converse({ sourceUser: 'root' }, [
      'a:2379\r',
      'hunter2\r',
      'b:2379\r',
    ]);
    expect(await result).toEqual({
      settings: { ...ENDPOINTS, sourceUser: 'root' },
      passwords: { source: 'hunter2' },
    });
    expect(screen.text).toContain('a:2379');
    expect(screen.text).not.toContain('hunter2');
  });

  test.each([
    ['s3://backups/prod', 's3://backups/prod'],
    ['./my archive', resolve('my archive')],
  ])('may be an archive instead of a standby: %s', async (typed, archive) => {
    const { settings } = await converse({}, ['a\r', `${typed}\r`]).result;
    expect(settings).toEqual({ sourceEndpoints: ENDPOINTS.sourceEndpoints, archive });
  });

  test.each([
    ['10.0.0.1', ['http://10.0.0.1:2379']],
    ['http://a/, c:4001', ['http://a:2379', 'http://c:4001']],
    ['fd00::1 [fd00::2]', ['http://[fd00::1]:2379', 'http://[fd00::2]:2379']],
    ['https://a', ['https://a']],
  ])('may be an address without a port: %s', async (typed, sourceEndpoints) => {
    const { settings } = await converse({}, [`${typed}\r`, 'b\r']).result;
    expect(settings).toEqual({ ...ENDPOINTS, sourceEndpoints });
  });

  test('names its flag without a terminal, or after an empty answer', async () => {
    await expect(converse({}, [], false).result).rejects.toThrow('set --source-endpoints');
    await expect(converse({}, ['\r']).result).rejects.toThrow('set --source-endpoints');
  });

  test('ends the command on Ctrl-C', async () => {
    await expect(converse({}, ['\x03']).result).rejects.toMatchObject({ code: 'INTERRUPTED' });
  });
});
