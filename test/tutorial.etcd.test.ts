// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { binariesFor } from './kit/binaries.ts';
import { cleanEnvironment } from './kit/cluster.ts';
import { MAIN, servicesUnder } from './kit/main-file.ts';
import { freePort, freePortRange } from './kit/ports.ts';

const END_OF_STEP = '--- end of step ---';

/** Returns the tutorial's commands and their expected output, with its ports replaced by free ones. */
async function readSteps() {
  let page = readFileSync(join(import.meta.dirname, '..', 'docs/1-learn/tutorial.md'), 'utf8');
  const ports = new Map<string, number>();
  for (const [port] of page.matchAll(/(?<=127\.0\.0\.1:)\d+/g)) ports.set(port, await freePort());
  // The virtual members take the 12 ports after the learner's.
  ports.set('2390', await freePortRange(13));
  page = page.replaceAll(/(?<=127\.0\.0\.1:)\d+/g, port => String(ports.get(port)));
  const blocks = page.matchAll(/```sh\n([^`]*)```\n(?:\n```text\n([^`]*)```)?/g);
  return [...blocks].map(([, commands = '', expected = '']) => ({ commands, expected }));
}

/** Matches output that has the expected lines in order. `...` matches any text within a line. */
function patternOf(expected: string): RegExp {
  const lines = expected
    .trim()
    .split('\n')
    .map(line =>
      line
        .split(/ ?\.\.\. ?/)
        .map(part => part.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&'))
        .join('.*'),
    );
  return new RegExp(`^${lines.join('$[^]*?^')}$`, 'm');
}

test('the commands of the tutorial print what it says', async () => {
  const steps = await readSteps();
  expect(steps.length).toBeGreaterThan(5);
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-tutorial-'));
  const [bin, cwd] = [join(dir, 'bin'), join(dir, 'work')];
  for (const folder of [bin, cwd]) mkdirSync(folder);
  const launcher = `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`;
  writeFileSync(join(bin, 'etcd-syncer'), launcher, { mode: 0o700 });
  const { etcd } = await binariesFor('3.6');
  const env = {
    ...cleanEnvironment(),
    ...servicesUnder(dir),
    PATH: `${bin}:${dirname(etcd)}:${process.env.PATH}`,
  };
  const script = steps.map(({ commands }) => commands).join(`echo '${END_OF_STEP}'\n`);
  // The shell gets its own process group, so that its servers can be killed if the test fails.
  const shell = spawn('bash', ['-c', `exec 2>&1\n${script}`], { cwd, env, detached: true });
  onTestFinished(() => {
    if (shell.exitCode === null && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  });
  let output = '';
  shell.stdout.setEncoding('utf8').on('data', text => {
    output += text;
  });
  const [exitCode] = await once(shell, 'close');

  const printed = output.split(END_OF_STEP);
  for (const [i, { commands, expected }] of steps.entries()) {
    if (expected !== '') expect(printed[i], commands).toMatch(patternOf(expected));
  }
  expect(exitCode, output).toBe(0);
  expect(readdirSync(cwd)).toEqual([]);
});
