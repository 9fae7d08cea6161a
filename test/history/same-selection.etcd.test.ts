// @module-tag ci
// @module-tag data-safety

import { join } from 'node:path';
import { Command } from 'commander';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { addSelectionFlags } from '../../src/cli/history/selection.ts';
import { binariesFor } from '../kit/binaries.ts';
import { atNight } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { run, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');
const KEYS = ['a', 'b', 'c', 'd'].flatMap(name =>
  ['/app/', '/registry/secrets/shop/', '/registry/pods/other/'].map(prefix => prefix + name),
);

/** The keys are written in revisions 2 to 13, and again in 14 to 25. */
const valuesOf = (middle: string): Record<string, string[]> => ({
  '--revisions': ['18', '15..22', '16..', '..20', '1..999', '3,15..16,22..'],
  '--since': ['1h', middle],
  '--until': [middle, '2100-01-01T00:00:00Z'],
  '--user': ['root', 'deploy'],
  '--deletes': ['true'],
  '--key': KEYS,
  '--prefix': ['/app/', '/registry/'],
  '--match': ['*/b', '/registry/*/shop/*'],
  '--namespace': ['shop', 'other'],
  '--exclude': ['*/c', '/app/a'],
  '--exclude-prefix': ['/registry/pods/'],
});

test('the property covers every selection flag', () => {
  const flags = addSelectionFlags(new Command()).options.map(({ long }) => long);
  expect(Object.keys(valuesOf(''))).toEqual(flags);
});

test('undo plans the writes that history lists from the history', async () => {
  const login = '--source-user=root:secret';
  const syncerArgs = ['--history-retention=1h', '--auth=skip', login];
  await using pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  const { source, syncer } = pair;
  syncer.start();
  await untilRecorded(syncer);
  for (const key of KEYS) await write(source, 'put', key, 'good');
  for (const command of [
    'user add root:secret',
    'user add deploy:secret',
    'auth enable',
    'user grant-role deploy root --user=root:secret',
  ])
    await source.etcdctl(command.split(' '));
  const input = [
    `--data-dir=${syncer.dataDir}`,
    `--endpoints=${source.endpoints}`,
    login,
    `--work-dir=${join(syncer.dataDir, '..')}`,
    '--json',
  ];
  const damage = async (keys: string[], user: string): Promise<void> => {
    for (const [i, key] of keys.entries())
      await write(source, ...(i % 2 ? ['put', key, 'bad'] : ['del', key]), `--user=${user}:secret`);
    await untilRecorded(syncer);
  };
  await damage(KEYS.slice(0, 6), 'root');
  await source.etcdctl(['compact', '--physical', '5', '--user=root:secret']);
  const values = valuesOf(new Date().toISOString());
  await damage(KEYS.slice(6), 'deploy');
  await source.etcdctl(['compact', '--physical', '21', '--user=root:secret']);

  const flags = Object.entries(values).map(([flag, each]) => each.map(value => `${flag}=${value}`));
  const selections = fc
    .subarray(flags, { minLength: 2, maxLength: 4 })
    .chain(chosen => fc.tuple(...chosen.map(each => fc.constantFrom(...each))));
  const examples = flags
    .flatMap(
      each => (each.length > 6 ? undefined : atNight('more-seeds', each)) ?? each.slice(0, 1),
    )
    .map((flag): [string[]] => [[flag]]);
  const agrees = async (selection: string[]): Promise<void> => {
    const [history, undo] = await Promise.all([
      succeed('history', ...input, ...selection),
      run('undo', ...input, ...selection),
    ]);
    const writes = history
      .trim()
      .split('\n')
      .map(line => JSON.parse(line))
      .filter(each => each.key);
    if (selection.every(flag => flag.startsWith('--exclude'))) {
      expect(undo.code).toBe(2);
      return;
    }
    if (writes.length > 0) expect(undo.code, undo.stderr).toBe(0);
    // A key's creation and its deletion cancel out.
    const changed = KEYS.filter(
      key =>
        !['', 'put,delete'].includes(
          writes.flatMap(each => (each.key === key ? each.type : [])).join(),
        ),
    );
    const planned: { key: string }[] = undo.code === 0 ? JSON.parse(undo.stdout).keys : [];
    expect(planned.map(({ key }) => key).sort()).toEqual(changed.sort());
  };
  await fc.assert(fc.asyncProperty(selections, agrees), {
    examples,
    numRuns: examples.length + (atNight('more-seeds', 15) ?? 4),
    endOnFailure: true,
  });
}, 900_000);
