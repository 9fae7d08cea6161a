import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { Command, CommanderError } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { COMMAND_GROUPS, COMMANDS } from '../../src/cli/commands.ts';
import { liftCommand } from '../../src/cli/maintain/lift.ts';
import { addOptions, configOf } from '../../src/cli/options/command-options.ts';
import { normalizeArgs } from '../../src/cli/options/normalize-args.ts';
import { bootstrapCommand } from '../../src/cli/setup/bootstrap.ts';
import { configCommand } from '../../src/cli/setup/config.ts';
import { runCommand } from '../../src/cli/setup/run.ts';
import { GATEWAY_OPTIONS } from '../../src/config/options/gateway.ts';
import { OPTIONS } from '../../src/config/options.ts';
import { OPTIONS_OF_COMMAND } from '../../src/config/suggestions.ts';
import { kitText } from '../../src/init/config-text.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { MAIN } from '../kit/main-file.ts';
import { runCommand as outputOf } from '../kit/run-command.ts';

const MIRROR = ['--source-endpoints=127.0.0.1:1', '--dest-endpoints=127.0.0.1:1'];

/** Runs a command in this process. */
async function execute(add: (parent: Command) => void, ...words: string[]) {
  const result = { stdout: '', stderr: '', error: undefined as unknown };
  const spies = (['stdout', 'stderr'] as const).map(name =>
    vi.spyOn(process[name], 'write').mockImplementation(text => {
      result[name] += String(text);
      return true;
    }),
  );
  const program = new Command().exitOverride();
  try {
    add(program);
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError && error.exitCode === 0)) result.error = error;
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return result;
}

const helpOf = async (...words: string[]) => (await execute(runCommand, 'run', ...words)).stdout;
const flagsIn = (help: string) =>
  [...help.matchAll(/^ {2}(?:-\w, )?--([\w-]+)/gm)].map(([, flag]) => flag);

test.each([
  ['--source=raft', 'join', 'max-txn-ops'],
  ['--source=watch', 'prefix', 'join'],
  ['--source=zookeeper', 'source-endpoints', 'history-retention'],
  ['--mode=replica', 'join', 'prefix'],
])('run --help %s shows a valid example and --%s, but not --%s', async (choice, shown, hidden) => {
  const help = await helpOf('--help', choice);
  expect(flagsIn(help)).toContain(shown);
  expect(flagsIn(help)).not.toContain(hidden);
  const [, example = ''] =
    /^Examples:\n {2}etcd-syncer run (.*)/.exec(help.replaceAll('\\\n', '')) ?? [];
  const { stdout } = await execute(configCommand, 'config', '--json', ...example.split(/ +/));
  expect(JSON.parse(stdout)).toMatchObject({
    configuration: choice.split('=')[1],
    warnings: [],
    error: null,
  });
});

test('the help follows the configuration file and the environment, and works with a broken file', async () => {
  using folder = new CertificateFolder();
  const config = `--config=${folder.write('config.yaml', 'source: watch\n')}`;
  expect(await helpOf(config, '--help')).toContain('This help is for --source=watch');
  expect(await helpOf(`${config}.missing`, '--help')).toMatch(
    /--join.*could not be loaded.*ENOENT/s,
  );
  vi.stubEnv('ETCD_SYNCER_MODE', 'replica');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await helpOf('--help')).toContain('This help is for --mode=replica');
});

test.each([[['--help-all']], [['--source=watch', '--help-all']]])(
  "run %j lists every option but the gateway's and the archive's private key",
  async words => {
    const all = Object.entries(OPTIONS).flatMap(([name, { flag }]) =>
      name in GATEWAY_OPTIONS || name === 'archiveIdentity' ? [] : flag,
    );
    expect(flagsIn(await helpOf(...words))).toEqual(expect.arrayContaining(all));
  },
);

test('a command ignores the flags of other commands with a warning, and omits them from its help', async () => {
  const action = vi.fn();
  const add = (parent: Command) => addOptions(parent.command('check'), 'check').action(action);
  const { stderr } = await execute(add, 'check', '--join', '--ha', '--mode=replica');
  expect(stderr).toBe('warning: this command ignores --join, --ha\n');
  expect(action.mock.lastCall?.[0]).toEqual({ mode: 'replica' });
  expect(flagsIn((await execute(add, 'check', '--help-all')).stdout)).not.toContain('join');
});

test("what an operator of etcd tries first is answered with this program's option", async () => {
  const program = new Command();
  runCommand(program);
  const normalize = (flag: string) => () => normalizeArgs(program, ['run', flag]);
  expect(normalize('--initial-cluster=a=http://a:2380')).toThrow('--source-endpoints');
  expect(normalize('--listen-metrics-urls=http://a:2381')).toThrow('--http-listen');
  const add = (parent: Command) => addOptions(parent.command('run'), 'run').action(vi.fn());
  expect((await execute(add, 'run', '--metrics-addr=:2381')).stderr).toContain('--http-listen');
  const { error } = await execute(bootstrapCommand, 'bootstrap', 'backup.db');
  expect(String(error)).toContain('--snapshot=FILE');
});

test("a command keeps its own flag that has the name of another command's option", async () => {
  const action = vi.fn();
  const add = (parent: Command) =>
    addOptions(parent.command('check').option('--bump-revision <n>'), 'check').action(action);
  expect((await execute(add, 'check', '--bump-revision=5')).stderr).toBe('');
  expect(action.mock.lastCall?.[0]).toEqual({ bumpRevision: '5' });
});

const ADD_COMMANDS = await Promise.all(Object.values(COMMANDS).map(({ load }) => load()));
const WITHOUT_SETTINGS = ['explain', 'version', 'completion', 'snapshot inspect'];
const REQUIRED_WORDS: Readonly<Record<string, readonly string[]>> = {
  undo: ['--revisions=2', '--endpoints=127.0.0.1:1'],
  restore: ['--out=restored.db'],
  'auth settle': ['alice'],
  completion: ['bash'],
  'snapshot inspect': ['backup.db'],
};

/** Adds all commands to `program` and returns those without subcommands, keyed by full name. */
function addCommands(program: Command): Map<string, Command> {
  for (const add of ADD_COMMANDS) add(program);
  const leaves = (command: Command, name: string): [string, Command][] =>
    command.commands.length === 0
      ? [[name, command]]
      : command.commands.flatMap(child => leaves(child, `${name} ${child.name()}`.trim()));
  return new Map(leaves(program, ''));
}

test.each([...addCommands(new Command()).keys()])('%s accepts --config', async name => {
  using folder = new CertificateFolder();
  const file = folder.write('config.yaml', 'data-dir: /from/file\njoin: true\nha: true\n');
  let options: Record<string, unknown> = {};
  const add = (program: Command) =>
    addCommands(program)
      .get(name)
      ?.action(function () {
        options = this.opts();
      });
  const words = [...name.split(' '), ...(REQUIRED_WORDS[name] ?? []), `--config=${file}`];
  const { error, stderr } = await execute(add, ...words);
  expect(error).toBeUndefined();
  if (WITHOUT_SETTINGS.includes(name)) {
    expect(stderr).toBe('warning: this command ignores --config\n');
  } else expect([stderr, configOf(options).dataDir.path]).toEqual(['', '/from/file']);
});

const COMMAND_NAMES = [...addCommands(new Command()).keys()];

test.each(COMMAND_NAMES)(
  '%s --help has at most 40 lines, and --help-all every flag',
  async name => {
    const help = async (flag: string) =>
      (await execute(addCommands, ...name.split(' '), flag)).stdout;
    const short = await help('--help');
    expect(short.trimEnd().split('\n').length, short).toBeLessThanOrEqual(40);
    const { options = [] } = addCommands(new Command()).get(name) ?? {};
    const all = short.includes('--help-all') ? await help('--help-all') : short;
    const offered = options.filter(({ hidden }) => !hidden).map(option => option.name());
    expect(flagsIn(all)).toEqual(expect.arrayContaining(offered));
  },
);

test('every command is in one group of the help', () => {
  const grouped = Object.values(COMMAND_GROUPS).flat();
  for (const name of Object.keys(COMMANDS))
    expect(grouped.filter(each => each === name)).toEqual([name]);
});

test.each(Object.entries(OPTIONS_OF_COMMAND))(
  'a suggestion of %s gets no flag that the command ignores',
  (name, command) => {
    const { options = [] } = addCommands(new Command()).get(name) ?? {};
    const used = options.filter(({ hidden }) => !hidden).map(option => option.name());
    const added = Object.values(OPTIONS).filter(({ commands }) => commands.includes(command));
    expect(used).toEqual(expect.arrayContaining(added.map(({ flag }) => flag)));
  },
);

test('config prints the settings and warnings even when the configuration is invalid', async () => {
  const words = ['config', ...MIRROR, '--source-name=x', '--dest-prefix=a b', '--forward-writes'];
  const { stdout, error } = await execute(configCommand, ...words);
  expect(stdout).toMatch(/^source-name +x +flag \(no effect\)$/m);
  expect(stdout).toMatch(/^dest-prefix +"a b" +flag$/m);
  expect(stdout).toMatch(/^lease-ttl-floor +10m +default$/m);
  expect(stdout).toMatch(/^warning: OPTION_IGNORED: --source-name has no effect/m);
  expect(error).toMatchObject({ code: 'CONFIG_INVALID' });
});

test('config prints the unit of a duration that has none', async () => {
  const words = ['config', ...MIRROR, '--skip-files', '--lease-ttl-floor=90'];
  const { stdout } = await execute(configCommand, ...words);
  expect(stdout).toMatch(/^lease-ttl-floor +90s +flag$/m);
});

test.each([
  ['TLS_FILES', ['--source-cacert=/nowhere']],
  ['TLS_FILES', ['--dest-cacert=/nowhere']],
  ['TLS_FILES', ['--peer-trusted-ca-file=/nowhere']],
  ['CONFIG_FILE', ['--source-user=root', '--source-password-file=/nowhere']],
  ['HTTP_TOKEN', ['--http-token-file=/nowhere']],
])('config reports %s for %j, except with --skip-files', async (code, flags) => {
  const words = ['config', '--json', ...MIRROR, ...flags];
  const { stdout, error } = await execute(configCommand, ...words);
  expect([error, JSON.parse(stdout).error]).toMatchObject([{ code }, { code }]);
  expect((await execute(configCommand, ...words, '--skip-files')).error).toBeUndefined();
});

test("config calls a history left over, unless the file is a kit's", async () => {
  using folder = new CertificateFolder();
  mkdirSync(new DataDir(folder.dir).timelines);
  const warns = async (header: string): Promise<boolean> => {
    const file = folder.write('config.yaml', `${header}\ndata-dir: ${folder.dir}\n`);
    const { stdout } = await execute(configCommand, 'config', `--config=${file}`, ...MIRROR);
    return stdout.includes('--history-retention is off');
  };
  expect([await warns(''), await warns(kitText([]))]).toEqual([true, false]);
});

test('lift is refused in replica mode', async () => {
  const { error } = await execute(liftCommand, 'lift', '--mode=replica', ...MIRROR);
  expect(error).toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('--mode=mirror'),
  });
});

test('--help lists the everyday commands, and --help-all every command', async () => {
  const listed = async (flag: string) =>
    (await outputOf(process.execPath, [MAIN, flag])).match(/(?<=^ {2})[a-z][a-z-]*/gm);
  expect(await listed('--help')).toHaveLength(14);
  expect(await listed('--help-all')).toEqual(Object.values(COMMAND_GROUPS).flat());
});

test.each([
  ['help stauts', 2, 'Did you mean status?'],
  ['stauts --help', 2, 'Did you mean status?'],
  ['help auth held', 0, 'Usage: etcd-syncer auth held'],
  ['help undo --help-all', 0, '--source-cacert'],
])('`%s` exits with %d, and prints "%s"', (line, code, text) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...line.split(' ')]);
  expect([status, `${stdout}${stderr}`]).toEqual([code, expect.stringContaining(text)]);
});
