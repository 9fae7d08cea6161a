// @module-tag ci

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CertificateFolder } from '../kit/certs.ts';
import { findProgram } from '../kit/find-program.ts';
import { MAIN } from '../kit/main-file.ts';
import { runCommand } from '../kit/run-command.ts';

const BASH = findProgram('BASH_BIN', ['bash']);
const ZSH = findProgram('ZSH_BIN', ['zsh']);

/** Types $1, Tab and Enter in an interactive zsh, where etcd-syncer only records its arguments. */
const TYPE_IN_ZSH = `
zmodload zsh/zpty
zpty shell "$0" -fi
zpty -w shell 'autoload compinit; compinit -uD; source ./completion; etcd-syncer() { [[ $1 = completion ]] && print prod || print -rn -- "$*" > arguments }'
zpty -w shell "etcd-syncer $1\t; exit"
zpty -r shell > /dev/null
cat arguments`;

function completionFor(shell: string): Promise<string> {
  return runCommand(process.execPath, [MAIN, 'completion', shell]);
}

test.each([
  [['prom'], 'promote'],
  [['promote', '--accept-l'], '--accept-loss'],
])('bash completes %j with %s', { tags: ['bash'] }, async (words, expected) => {
  const script = [
    await completionFor('bash'),
    `COMP_WORDS=(etcd-syncer ${words.join(' ')}); COMP_CWORD=${words.length}`,
    '_etcd_syncer',
    `printf '%s\\n' "\${COMPREPLY[@]}"`,
  ];
  const offered = await runCommand(BASH!, ['-fc', script.join('\n')]);
  expect(offered.split('\n')).toContain(expected);
});

test('bash completes the names on this host', { tags: ['bash'] }, async () => {
  using folder = new CertificateFolder();
  for (const file of ['prod.yaml', 'proxy.gateway.yaml', 'test.yaml']) folder.write(file, '');
  const script = [
    await completionFor('bash'),
    'node=$0 main=$1 root=$2; etcd-syncer() { ETCD_SYNCER_SEARCH_ROOT=$root "$node" "$main" "$@"; }',
    'COMP_WORDS=(etcd-syncer status --name = pr); COMP_CWORD=4; _etcd_syncer',
    `printf '%s,' "\${COMPREPLY[@]}"`,
  ];
  const args = ['-fc', script.join('\n'), process.execPath, MAIN, folder.dir];
  expect(await runCommand(BASH!, args)).toBe('prod,proxy,');
});

test.each([
  ['prom', 'promote'],
  ['promote --accept-l', 'promote --accept-loss'],
  ['log dump --from-w', 'log dump --from-wal'],
  ['status --name=pr', 'status --name=prod'],
  ['run --config pa', 'run --config pair.yaml'],
  ['run --config=pa', 'run --config=pair.yaml'],
  ['run --data-dir=var/s', 'run --data-dir=var/state'],
])('zsh completes "%s" to "%s"', { tags: ['zsh'] }, async (typed, expected) => {
  const cwd = mkdtempSync(join(tmpdir(), 'etcd-syncer-completion-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, 'var/state'), { recursive: true });
  writeFileSync(join(cwd, 'pair.yaml'), '');
  writeFileSync(join(cwd, 'completion'), await completionFor('zsh'));
  expect(await runCommand(ZSH!, ['-fc', TYPE_IN_ZSH, ZSH!, typed], { cwd })).toBe(expected);
});
