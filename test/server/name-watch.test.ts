import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import type { Answer } from '../../src/base/net/dns-search.ts';
import { Resolver } from '../../src/base/net/resolver.ts';
import { watchNames } from '../../src/server/status/probes/name-watch.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { useFakeClock } from '../kit/clock.ts';

async function newDataDir(): Promise<DataDir> {
  const folder = await mkdtemp(join(tmpdir(), 'names-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return new DataDir(folder);
}

/** Acts as one process in which every look-up has this answer. Returns its log and b1's addresses. */
async function runWith({ addresses: file }: DataDir, answer: Answer) {
  const resolver = new Resolver({ find: async () => answer });
  resolver.restoreFrom(() => file.read());
  const log: string[] = [];
  const destination = { write: (line: string) => log.push(line) };
  const logger = createLogger({ level: 'warn', format: 'json', destination });
  await using _ = await watchNames({ resolver, file, hosts: () => ['b1', '10.0.0.1'], logger });
  return { addresses: await resolver.resolve('b1'), log };
}

test('a restarted process uses the stored addresses while no name server responds, and says so', async () => {
  const dataDir = await newDataDir();
  await runWith(dataDir, { kind: 'found', addresses: ['10.1.0.1'] });
  const { path } = dataDir.addresses;
  expect(JSON.parse(await readFile(path, 'utf8'))).toEqual({
    format: 1,
    names: { b1: ['10.1.0.1'] },
  });
  expect((await stat(path)).mode & 0o777).toBe(0o600);

  const { addresses, log } = await runWith(dataDir, { kind: 'failed', reason: 'no response' });
  expect(addresses).toEqual(['10.1.0.1']);
  expect(log).toEqual([expect.stringMatching(/DNS_FAILED.*b1 failed.*10.1.0.1 is still used/)]);
});

test('looks up a new host before the next refresh is due', async () => {
  const { addresses: file } = await newDataDir();
  useFakeClock();
  const resolver = new Resolver({ find: async () => ({ kind: 'found', addresses: ['10.1.0.2'] }) });
  const hosts: string[] = [];
  const logger = createLogger({ level: 'silent', format: 'json' });
  await using _ = await watchNames({ resolver, file, hosts: () => hosts, logger });
  hosts.push('active');
  await vi.advanceTimersByTimeAsync(1_000);
  expect(resolver.known).toEqual({ active: ['10.1.0.2'] });
});

test.each(['{"format":2,"names":{}}', '{"format":1,"names":{"b1":["b2"]}}', '{'])(
  'refuses the stored addresses %s',
  async text => {
    const { addresses } = await newDataDir();
    await writeFile(addresses.path, text);
    await expect(addresses.read()).rejects.toMatchObject({ code: 'DATA_DIR' });
  },
);
