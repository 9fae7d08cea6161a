import { describe, expect, test } from 'vitest';
import { findProgram } from '../kit/find-program.ts';
import { MAIN } from '../kit/main-file.ts';
import { runCommand } from '../kit/run-command.ts';

describe.each([
  ['bash', ''],
  ['zsh', 'autoload compinit && compinit -uD'],
])('completion in %s', (name, setup) => {
  const shell = findProgram(`${name.toUpperCase()}_BIN`, [name]);

  test.runIf(shell !== undefined).each([
    [['prom'], 'promote'],
    [['promote', '--accept-l'], '--accept-loss'],
  ])(
    '%j offers %s',
    async (words, expected) => {
      const script = [
        setup,
        await runCommand(process.execPath, [MAIN, 'completion', name]),
        `COMP_WORDS=(etcd-syncer ${words.join(' ')}); COMP_CWORD=${words.length}`,
        '_etcd_syncer',
        `printf '%s\\n' "\${COMPREPLY[@]}"`,
      ];
      const offered = await runCommand(shell!, ['-fc', script.join('\n')]);
      expect(offered.split('\n')).toContain(expected);
    },
    60_000,
  );

  test.runIf(shell === undefined)(`not run: ${name} is not on the PATH`, () => {
    expect(shell).toBeUndefined();
  });
});
