import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { plainLog } from '../../src/cli/terminal/plain-log.ts';

test('a plain log has codes, subjects and reasons, but no fields, steps or repetitions', () => {
  const lines: string[] = [];
  const destination = plainLog({ write: line => lines.push(line) });
  const logger = createLogger({ level: 'info', format: 'json', destination });
  logger.info({ program: '/bin/fence' }, 'fencing');
  logger.info({ step: 'draining' }, 'promotion');
  for (const attempt of [1, 2]) logger.warn({ attempt, reason: 'no leader' }, 'could not write');
  logger.warn({ code: 'DNS_FAILED' }, 'no answer');
  logger.error({ error: new Error('bad\u001b') }, 'failed');
  expect(lines).toEqual([
    'fencing (/bin/fence)\n',
    'warning: could not write: no leader\n',
    'warning: DNS_FAILED: no answer\n',
    'error: failed: bad\\x1b\n',
  ]);
});
