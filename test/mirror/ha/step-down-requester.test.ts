import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import {
  type StepDownAnswer,
  StepDownRequester,
  stepDownRoute,
} from '../../../src/mirror/ha/step-down-requester.ts';
import { HttpServer } from '../../../src/server/http/server.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

test('backs off from challenging an active instance that still reaches the source', async () => {
  useFakeClock();
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-challenge-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const httpTokenFile = join(dataDir, 'token');
  writeFileSync(httpTokenFile, 'correct-horse-battery-staple\n');
  let answers = 0;
  const logger = createLogger({
    level: 'info',
    format: 'json',
    destination: {
      write: line => {
        if (line.includes('asked the active instance')) answers += 1;
      },
    },
  });
  const tls = { ca: undefined, cert: undefined, key: undefined };
  const http = new HttpServer({ listen: '127.0.0.1:0', tls, tokenFile: httpTokenFile }, logger);
  let answer: StepDownAnswer = { stands_back: false };
  http.add(stepDownRoute(() => answer));
  await http.listen();
  onTestFinished(() => http.close());

  let second = 0;
  let contacts: number[] = [];
  const challenge = new StepDownRequester({
    config: loadConfig({ dataDir, httpTokenFile }, {}),
    logger,
    signal: new AbortController().signal,
    probeSource: async () => contacts.push(second),
  });
  const url = `http://127.0.0.1:${http.port}`;
  /**
   * Suspects the active instance for `seconds`. Returns when the source was contacted, in seconds
   * from the start.
   */
  const suspectFor = async (seconds: number): Promise<number[]> => {
    const [start, before] = [second, answers];
    contacts = [];
    for (; second < start + seconds; second += 1) {
      challenge.consider(url);
      await until(
        async () => answers - before === contacts.length,
        'the active instance to respond',
      );
      await setImmediate();
      vi.advanceTimersByTime(1_000);
    }
    return contacts.map(at => at - start);
  };

  expect(await suspectFor(200)).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183]);
  challenge.consider(undefined);
  expect(await suspectFor(10)).toEqual([1, 2, 4, 8]);
  // During its grace period, the active instance says when to ask again.
  answer = { stands_back: false, retry_ms: 5_000 };
  challenge.consider(undefined);
  expect(await suspectFor(12)).toEqual([1, 6, 11]);
});
