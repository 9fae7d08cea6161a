import { Command } from 'commander';
import { expect, test } from 'vitest';
import { addOptions } from '../../src/cli/options/command-options.ts';
import { asksForJson, normalizeArgs } from '../../src/cli/options/normalize-args.ts';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';

/**
 * Parses `words` with a program that has `run` and a nested subcommand, and returns the options.
 */
async function parsed(words: readonly string[]): Promise<Record<string, unknown>> {
  const program = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
  let result = {};
  const captureOptions = (...args: readonly unknown[]): void => {
    result = (args.at(-1) as Command).opts();
  };
  addOptions(program.command('run'), 'run').action(captureOptions);
  program
    .command('outer')
    .command('inner')
    .argument('[name]')
    .option('--all')
    .option('--no-auth')
    .action(captureOptions);
  await program.parseAsync(normalizeArgs(program, words), { from: 'user' });
  return result;
}

test.each([
  ['--join', true],
  ['--join=true', true],
  ['--join=1', true],
  ['--join=T', true],
  ['--join=false', false],
  ['--join=0', false],
  ['--join true', true],
  ['--join false', false],
  ['-join', true],
  ['--join=false --join', true],
  ['--join --join=false', false],
  ['', true],
])('%j takes precedence over an environment variable set to true: %s', async (words, expected) => {
  const flags = (await parsed(['run', ...words.split(' ').filter(Boolean)])) as GivenFlags;
  expect(loadConfig(flags, { ETCD_SYNCER_JOIN: '1' }).join).toBe(expected);
});

test('a flag whose name starts with no- takes true or false like any other', async () => {
  expect(await parsed(['run', '--no-dest-prefix=true'])).toEqual({ noDestPrefix: true });
  expect(await parsed(['run', '--no-dest-prefix=false'])).toEqual({ noDestPrefix: false });
});

test('a nested subcommand accepts boolean values, keeps its argument and parses no flags after --', async () => {
  expect(await parsed(['outer', 'inner', '--all=true', 'x'])).toEqual({ all: true, auth: true });
  expect(await parsed(['outer', 'inner', '--no-auth=true'])).toEqual({ auth: false });
  expect(await parsed(['outer', 'inner', '--no-auth=false'])).toEqual({ auth: true });
  expect(await parsed(['outer', 'inner', '--', '--all=true'])).toEqual({ auth: true });
});

test('rejects a value that is not a boolean, and leaves = in the value of another option alone', async () => {
  await expect(parsed(['run', '--join=maybe'])).rejects.toThrow();
  expect(await parsed(['run', '--dest-user=a=true'])).toEqual({ destUser: 'a=true' });
  const refused = expect.objectContaining({ code: 'CONFIG_INVALID' });
  expect(() => loadConfig({}, { ETCD_SYNCER_JOIN: 'maybe' })).toThrow(refused);
});

test('accepts a single dash and _ in flag names as etcd does, without changing values', async () => {
  expect(await parsed(['run', '-data-dir=a_b', '--dest_prefix=-c_d'])).toEqual({
    dataDir: 'a_b',
    destPrefix: '-c_d',
  });
});

test('suggests the equivalent of an etcdctl flag, and does not print the value of an unknown flag', async () => {
  await expect(parsed(['run', '--endpoints=a:2379'])).rejects.toThrow('--source-endpoints');
  await expect(parsed(['run', '--password=secret'])).rejects.toThrow('--dest-password-file');
  await expect(parsed(['run', '--pasword=secret'])).rejects.toThrow(/unknown option '--pasword'/);
});

test.each([
  ['status --json', true],
  ['status -json=1 --bogus', true],
  ['status -w json', true],
  ['status -wjson', true],
  ['status --write-out=json', true],
  ['status --json --json=false', false],
  ['status --json false', false],
  ['status -w table', false],
  ['history --key json', false],
  ['auth settle -- --json', false],
])('%j asks for errors as JSON: %s', (line, expected) => {
  expect(asksForJson(line.split(' '))).toBe(expected);
});
