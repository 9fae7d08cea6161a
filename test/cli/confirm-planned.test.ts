import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { confirmPlanned } from '../../src/cli/promote/last-chance.ts';
import { wouldCloseIssues } from '../../src/promotion/issues.ts';
import { failoverWith } from '../../src/promotion/options.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';

/** Returns what the operator sees. */
async function ask({
  answer = 'no',
  warnings = wouldCloseIssues(['kubernetes'], 'run `etcd-syncer lift`'),
  stdin = true,
  stdout = true,
  flags = {},
}) {
  const input = Object.assign(new PassThrough().end(`${answer}\n`), { isTTY: stdin });
  const output = Object.assign(new PassThrough(), { isTTY: stdout });
  const assess = async () => ({ warnings }) as unknown as PromotionStatus;
  const request = { ...failoverWith({}), dryRun: false, acceptLoss: false, ...flags };
  await confirmPlanned({ assess }, request, flags, { input, output });
  return String(output.read() ?? '');
}

test('a planned promotion after which gateways would hold their clients asks first', async () => {
  expect(await ask({ answer: 'yes' })).toMatch(/would hold.*etcd-syncer lift/s);
  await expect(ask({})).rejects.toMatchObject({ code: 'INTERRUPTED' });
});

test.each([
  { warnings: [{ text: 'another warning' }] },
  { stdin: false },
  { stdout: false },
  ...['yes', 'json', 'acceptLoss', 'dryRun'].map(name => ({ flags: { [name]: true } })),
])('it does not ask with %j', async change => {
  expect(await ask(change)).toBe('');
});
