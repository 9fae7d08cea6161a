import { Command } from 'commander';
import { expect, test } from 'vitest';
import { addOptions } from '../../src/cli/options/command-options.ts';
import { asksForJson, normalizeArgs } from '../../src/cli/options/normalize-args.ts';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';

/**
 * Parses `words` with a program that has `run` and a nested subcommand, and returns the options.
 */
function parsed(words: readonly string[]): Record<string, unknown> {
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
  program.parse(normalizeArgs(program, words), { from: 'user' });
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
])('%j takes precedence over an environment variable set to true: %s', (words, expected) => {
  const flags = parsed(['run', ...words.split(' ').filter(Boolean)]) as GivenFlags;
  expect(loadConfig(flags, { ETCD_SYNCER_JOIN: '1' }).join).toBe(expected);
});

test('a flag whose name starts with no- takes true or false like any other', () => {
  expect(parsed(['run', '--no-dest-prefix=true'])).toEqual({ noDestPrefix: true });
  expect(parsed(['run', '--no-dest-prefix=false'])).toEqual({ noDestPrefix: false });
});

test('a nested subcommand accepts boolean values, keeps its argument and parses no flags after --', () => {
  expect(parsed(['outer', 'inner', '--all=true', 'x'])).toEqual({ all: true, auth: true });
  expect(parsed(['outer', 'inner', '--no-auth=true'])).toEqual({ auth: false });
  expect(parsed(['outer', 'inner', '--no-auth=false'])).toEqual({ auth: true });
  expect(parsed(['outer', 'inner', '--', '--all=true'])).toEqual({ auth: true });
});

test('rejects a value that is not a boolean, and leaves = in the value of another option alone', () => {
  expect(() => parsed(['run', '--join=maybe'])).toThrow();
  expect(parsed(['run', '--dest-user=a=true'])).toEqual({ destUser: 'a=true' });
  const refused = expect.objectContaining({ code: 'CONFIG_INVALID' });
  expect(() => loadConfig({}, { ETCD_SYNCER_JOIN: 'maybe' })).toThrow(refused);
});

test('accepts a single dash and _ in flag names as etcd does, without changing values', () => {
  expect(parsed(['run', '-data-dir=a_b', '--dest_prefix=-c_d'])).toEqual({
    dataDir: 'a_b',
    destPrefix: '-c_d',
  });
});

test('suggests the equivalent of an etcdctl flag, and does not print the value of an unknown flag', () => {
  expect(() => parsed(['run', '--endpoints=a:2379'])).toThrow('--source-endpoints');
  expect(() => parsed(['run', '--password=secret'])).toThrow('--dest-password-file');
  expect(() => parsed(['run', '--pasword=secret'])).toThrow(/unknown option '--pasword'/);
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
