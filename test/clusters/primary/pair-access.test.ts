import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { PairAccess } from '../../../src/clusters/primary/pair-access.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { LOGIN_RETRY_MS } from '../../../src/etcd/client/auth-token.ts';
import { useFakeClock } from '../../kit/clock.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

test.each([
  ['DEST_UNAUTHORISED', 1],
  ['DEST_UNREACHABLE', 2],
] as const)('two reads that fail with %s connect %i times', async (code, attempts) => {
  useFakeClock();
  const open = vi.fn(() => Promise.reject(new SyncerError(code, 'refused')));
  using access = new PairAccess({ config: loadConfig({}, {}), environment: {}, logger }, open);
  const read = () =>
    expect(access.read('destination', new AbortController().signal)).rejects.toMatchObject({
      code,
    });
  await read();
  await read();
  expect(open).toHaveBeenCalledTimes(attempts);
  vi.advanceTimersByTime(LOGIN_RETRY_MS);
  await read();
  expect(open).toHaveBeenCalledTimes(attempts + 1);
});

test('a cluster that stays silent is unreachable', async () => {
  useFakeClock();
  const open = () => new Promise<never>(() => undefined);
  using access = new PairAccess({ config: loadConfig({}, {}), environment: {}, logger }, open);
  const error = access.read('destination', new AbortController().signal).catch(each => each);
  await vi.advanceTimersByTimeAsync(8_000);
  expect(await error).toMatchObject({
    code: 'DEST_UNREACHABLE',
    message: 'no response within 8 s',
  });
});
