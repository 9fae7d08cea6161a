// @module-tag ci

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { replyJson } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { printable } from '../../src/base/util/printable.ts';
import { shellQuote } from '../../src/base/util/shell-quote.ts';
import { promotionText } from '../../src/cli/promote/report.ts';
import { HeldAuthFiles } from '../../src/mirror/writer/auth/held-auth.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { WaitingPromotion } from '../../src/replica/control/waiting-promotion.ts';
import { HttpServer } from '../../src/server/http/server.ts';
import { FINISH_REQUEST } from '../../src/server/operations/promotion-queue.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { printed } from '../kit/printed.ts';
import { Program } from '../kit/program.ts';
import { assess, FOLLOWING } from '../server/status/example-status.ts';

const NAME = 'zoë\u001b[2J\n\u009b\u202e';
const ESCAPED = String.raw`zoë\x1b[2J\x0a\xc2\x9b\xe2\x80\xae`;
const HELD = { code: 'AUTH_HELD', subject: NAME, what: `delete user ${NAME}` } as const;

async function output(...args: string[]): Promise<string> {
  await using command = new Program(args);
  expect(await command.exited(), command.stderr).toBe(0);
  return command.stdout;
}

test('the console log and the promotion report escape names', () => {
  const lines: string[] = [];
  const destination = { write: (line: string) => lines.push(line) };
  createLogger({ level: 'info', format: 'console', destination }).info({ user: NAME }, NAME);
  expect(lines).toEqual([expect.stringContaining(`${ESCAPED} user=${ESCAPED}\n`)]);

  const promotion = new WaitingPromotion(FINISH_REQUEST);
  promotion.cancel();
  const status = { ...(promotion.status as PromotionStatus), warnings: [{ text: NAME }] };
  expect(printed(promotionText(status))).toContain(`warning: ${ESCAPED}\n`);
});

test('a printed shell command has no control characters, and the shell restores them', () => {
  const name = `${NAME}'\\x41 $HOME`;
  expect(printable(shellQuote(name))).toBe(shellQuote(name));
  expect(execFileSync('bash', ['-c', `printf %s ${shellQuote(name)}`]).toString()).toBe(name);
});

test('status escapes names', async () => {
  const logger = createLogger({ level: 'silent', format: 'json' });
  const server = new HttpServer({ listen: '127.0.0.1:0', tls: {}, tokenFile: undefined }, logger);
  const status = assess({
    ...FOLLOWING,
    auth_held: [{ ...HELD, since: '2026-03-01T14:05:00.000Z' }],
  });
  server.add({
    method: 'GET',
    path: '/status',
    access: 'open',
    handle: (_, response) => replyJson(response, status),
  });
  await server.listen();
  onTestFinished(() => server.close());
  const url = `--http-url=http://127.0.0.1:${server.port}`;
  expect(await output('status', '--verbose', url)).toContain(ESCAPED);
});

test('auth held escapes names, and auth settle accepts the escaped form', async () => {
  const dataDir = new DataDir(mkdtempSync(join(tmpdir(), 'etcd-syncer-held-')));
  onTestFinished(() => rmSync(dataDir.path, { recursive: true }));
  await dataDir.identity.write({ clusterId: 1n, memberId: 2n, peerUrls: [], sourcePeers: [] });
  new HeldAuthFiles(dataDir.heldAuth).hold(HELD);
  const flag = `--data-dir=${dataDir}`;
  const fields = (await output('auth', 'held', flag)).split('\t');
  expect(fields.slice(0, 3)).toEqual([ESCAPED, 'AUTH_HELD', `delete user ${ESCAPED}`]);
  expect(await output('auth', 'settle', ESCAPED, flag)).toBe(`${ESCAPED}: 1 settled.\n`);
  expect(await output('auth', 'settle', ESCAPED, flag)).toContain('Nothing was changed');
  new HeldAuthFiles(dataDir.heldAuth).hold(HELD);
  for (const changed of [true, false])
    expect(JSON.parse(await output('auth', 'settle', ESCAPED, flag, '--json')).changed).toBe(
      changed,
    );
});
