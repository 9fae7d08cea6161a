import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { type FenceCommand, fenceAndPromote } from '../../src/cli/promote/fence.ts';
import { FINISH_REQUEST } from '../../src/server/operations/promotion-queue.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { until } from '../kit/until.ts';

const logger = createLogger({ level: 'error', format: 'json', destination: process.stderr });

/** The script records its environment in `output`, and then runs `commands`. */
function setUp(commands: string, found: Partial<PromotionStatus> = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-fence-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const program = join(dir, 'fence source');
  writeFileSync(program, `#!/bin/sh\nenv > "$0.out"\n${commands}\n`, { mode: 0o700 });
  const plan = { cluster_id: 'ab', hindrances: [], warnings: [], ...found } as PromotionStatus;
  const promote = vi.fn(async () => plan);
  const run = (fence: Partial<FenceCommand> = {}, dryRun = false) =>
    fenceAndPromote(
      { mayCompleteCopy: true, assess: async () => plan, promote },
      { ...FINISH_REQUEST, dryRun },
      {
        programFor: () => program,
        logger,
        timeoutSeconds: 60,
        signal: new AbortController().signal,
        ...fence,
      },
    );
  return { run, promote, program, output: `${program}.out` };
}

test("the program gets the source's ID, but none of etcd-syncer's variables", async () => {
  vi.stubEnv('ETCD_SYNCER_DEST_PASSWORD', 'secret');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { run, output } = setUp('');
  const { warnings } = await run();
  const lines = readFileSync(output, 'utf8').split('\n');
  expect(lines.filter(line => /^(ETCD_SYNCER|FENCE_SOURCE)/.test(line))).toEqual([
    'FENCE_SOURCE_CLUSTER_ID=ab',
  ]);
  expect(warnings[0]?.text).toContain('stays fenced');
});

test.each<[Partial<PromotionStatus>, boolean, boolean]>([
  [{ hindrances: [{ code: 'PROMOTE_SOURCE_WRITTEN', text: '' }] }, true, true],
  [{ hindrances: [{ code: 'PROMOTE_SOURCE_SILENT', text: '' }] }, false, false],
  [{ hindrances: [{ code: 'PROMOTE_INCONSISTENT', text: '' }] }, true, true],
  [
    { hindrances: [{ code: 'PROMOTE_INCONSISTENT', text: '' }], source_answers: true },
    false,
    false,
  ],
  [{ error: { code: 'DEST_UNREACHABLE', message: '' } }, false, false],
  [{ promoted_at: 'earlier' }, true, true],
  [{ promoted_at: 'earlier', complete: false }, false, true],
  [{ promoted_at: 'earlier', complete: false, rehearsal: true }, true, true],
])('after a dry run with %j, fenced: %s, promoted: %s', async (plan, isFenced, isPromoted) => {
  const { run, promote, output } = setUp('', plan);
  await run();
  expect([existsSync(output), promote.mock.calls.length > 0]).toEqual([isFenced, isPromoted]);
});

test('a dry run does not fence', async () => {
  const { run, output } = setUp('');
  await run({}, true);
  expect(existsSync(output)).toBe(false);
});

test.each<[string, string, Partial<FenceCommand>]>([
  ['exited with code 7', 'exit 7', {}],
  ['was killed by SIGKILL', 'kill -9 $$', {}],
  ['did not finish', 'sleep 600', { timeoutSeconds: 0.1 }],
  ['could not be started', '', { programFor: () => 'true && true' }],
])('nothing is promoted if the program %s', async (reason, commands, fence) => {
  const { run, promote } = setUp(commands);
  await expect(run(fence)).rejects.toMatchObject({
    code: 'PROMOTE_FENCE_FAILED',
    message: expect.stringContaining(reason),
  });
  expect(promote).not.toHaveBeenCalled();
});

test("an interrupt kills the program's children too", async () => {
  const { run, program } = setUp('sleep 600 & echo $! > "$0.tmp"; mv "$0.tmp" "$0.pid"; wait');
  const interrupt = new AbortController();
  const running = run({ signal: interrupt.signal });
  await until(() => existsSync(`${program}.pid`), 'the child');
  const executable = `/proc/${readFileSync(`${program}.pid`, 'utf8').trim()}/exe`;
  expect(existsSync(executable)).toBe(true);
  interrupt.abort();
  await expect(running).rejects.toThrow('was interrupted');
  await until(() => !existsSync(executable), 'the end of the child');
});

test('a dry run fails if the program is missing', async () => {
  const { run, program } = setUp('');
  await expect(run({ programFor: () => `${program}-typo` }, true)).rejects.toThrow(
    'cannot execute',
  );
});
