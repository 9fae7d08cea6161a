import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { resetCommand } from '../../src/cli/maintain/reset.ts';
import { normalizeArgs } from '../../src/cli/options/normalize-args.ts';
import { summaryOf } from '../../src/cli/setup/preflight.ts';
import { loadConfig } from '../../src/config/load.ts';
import { describeCount } from '../../src/status/phase.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { countWords, MAX_WARNING_WORDS } from '../kit/words.ts';

function normalize(line: string): string {
  const program = new Command('etcd-syncer');
  program.command('promote').option('--json').option('--key <key>');
  program.command('leave');
  return normalizeArgs(program, line.split(' ')).join(' ');
}

test.each([
  ['promote -w json', 'promote --json'],
  ['promote -wjson', 'promote --json'],
  ['promote --write-out=json --json', 'promote --json'],
  ['promote --write-out table', 'promote'],
  ['promote --key -w', 'promote --key -w'],
])('%s means %s', (given, expected) => {
  expect(normalize(given)).toBe(expected);
});

test.each([
  ['failover', '`etcd-syncer promote --accept-loss`'],
  ['promote --force', '`etcd-syncer promote --accept-loss`'],
  ['promote -w protobuf', 'must be json, simple or table'],
  ['leave -w json', 'which leave does not'],
])('%s is refused with a hint', (given, hint) => {
  expect(() => normalize(given)).toThrow(hint);
});

test('the summary of preflight counts the findings, and names the first error', () => {
  const ok = { check: 'disk', state: 'ok', text: '' } as const;
  expect(summaryOf([ok, ok])).toBe('Ready: 2 checks, 0 errors, 0 warnings.');
  expect(summaryOf([ok, { ...ok, state: 'skipped' }])).toMatch(/^Ready: .* 1 skipped/);
  expect(summaryOf([ok, { ...ok, state: 'unknown' }])).toMatch(/^Not confirmed: .* 1 unknown/);
  const warning = { ...ok, state: 'warning', code: 'LIMITS_DIFFER' } as const;
  expect(summaryOf([warning, { ...ok, state: 'error', code: 'DEST_LIMITS' }])).toBe(
    'Not ready: 2 checks, 1 error, 1 warning. Begin with `etcd-syncer explain DEST_LIMITS`.',
  );
});

test('progress beyond the estimated total is 100 %', () => {
  const counts = { index: 0, done: 450, total: 447, writes: 0, seconds: 0 };
  const progress = { step: 'loading', ...counts } as const;
  expect(describeCount(progress)).toBe('450 of 450 (100 %)');
});

test('a code fence in the configuration file is named with its line', () => {
  using folder = new CertificateFolder();
  const config = folder.write('config.yaml', '# pasted\n```yaml\njoin: true\n```\n');
  expect(() => loadConfig({ config }, {})).toThrow(
    `${config}:2: this line is a Markdown code fence`,
  );
});

test('a configuration file may have 1 MiB, and no more is read', () => {
  using folder = new CertificateFolder();
  const ofSize = (bytes: number): string =>
    folder.write(`${bytes}.yaml`, 'join: true\n#'.padEnd(bytes, '-'));
  expect(loadConfig({ config: ofSize(2 ** 20) }, {}).join).toBe(true);
  for (const config of [ofSize(2 ** 20 + 1), '/dev/zero'])
    expect(() => loadConfig({ config }, {})).toThrow(`${config} is larger than the limit of 1 MiB`);
});

test(`no message in the source has more than ${MAX_WARNING_WORDS} words`, () => {
  const root = join(import.meta.dirname, '../../src');
  // These are reference texts, which are read on request.
  const isReference = /errors\/codes\/|config\/options\/|metric-names|generated/;
  const long = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts') && !isReference.test(name))
    .flatMap(name => readFileSync(join(root, name), 'utf8').match(/^.{200,}$/gm) ?? [])
    .map(line => line.replaceAll(/\\`.*?\\`|\$\{[^}]*\}/g, 'word').replace(/^[^'"`]*.|`;?$/g, ''))
    .filter(text => countWords(text) > MAX_WARNING_WORDS);
  expect(long).toEqual([]);
});

test('reset deletes only the state of a stopped service, after confirmation', async () => {
  using folder = new CertificateFolder();
  const reset = (...flags: string[]): Promise<unknown> => {
    const program = new Command();
    resetCommand(program);
    return program.parseAsync(['reset', `--data-dir=${folder.dir}`, ...flags], { from: 'user' });
  };
  for (const name of ['log', 'direction-1', 'timelines', 'old-source', 'failback-1', 'notes'])
    mkdirSync(folder.path(name));
  await expect(reset('--yes')).rejects.toMatchObject({ code: 'DATA_DIR' });
  for (const name of ['identity.json', 'switchover.json']) writeFileSync(folder.path(name), 'bad');
  await expect(reset('--yes')).rejects.toMatchObject({ code: 'DATA_DIR' });
  await expect(reset('--force')).rejects.toThrow('add --yes');
  const lock = await new DataDir(folder.dir).lock();
  await expect(reset('--yes')).rejects.toMatchObject({ code: 'LOG_LOCKED' });
  await lock.release();
  expect(existsSync(folder.path('log'))).toBe(true);
  await reset('--yes', '--force');
  expect(readdirSync(folder.dir).sort()).toEqual([
    'failback-1',
    'notes',
    expect.stringMatching(/^old-source-\d+T/),
    'timelines',
  ]);
});
