import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { decideRoute } from '../../src/gateway/route.ts';
import { type GatewayState, StateFile } from '../../src/gateway/state-file.ts';
import { A, at, B, follows, names } from '../clusters/primary/views.ts';
import { useFakeClock } from '../kit/clock.ts';

const ENDPOINTS = { source: ['http://a:1'], destination: ['http://b:1'] };
const STATE: GatewayState = {
  memory: {
    ids: { source: A, destination: B },
    namedPrimary: { primary: 'destination', record: names(B, A, 5) },
  },
  discovered: { source: [], destination: ['http://b:2'] },
  known: { source: [], destination: [] },
};
const FORMAT_1 = `{"format":1,
  "source":{"id":"a","endpoints":["http://a:1"],"discovered":[]},
  "destination":{"id":"b","endpoints":["http://b:1"],"discovered":["http://b:2"]},
  "claim":{"primary":"destination","record":
    {"format":1,"epoch":5,"primary":"b","standby":"a","cause":"promotion","open":true}}}`;

function fileWith(text: string, endpoints = ENDPOINTS) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'state.json');
  writeFileSync(path, text);
  return { path, file: new StateFile(dir, endpoints) };
}

test('format 1 is read, and a newer one is refused', async () => {
  expect(await fileWith(FORMAT_1).file.load()).toEqual(STATE);
  await expect(fileWith('{"format":2}').file.load()).rejects.toThrow('newer release');
});

test('swapping the endpoints keeps the primary', async () => {
  const { file } = fileWith(FORMAT_1, {
    source: ENDPOINTS.destination,
    destination: ENDPOINTS.source,
  });
  const { memory } = await file.load();
  expect(memory).toMatchObject({
    ids: { source: B, destination: A },
    namedPrimary: { primary: 'source' },
  });
});

test.each([
  ['a truncated file', FORMAT_1.slice(0, 50)],
  ['a damaged record', FORMAT_1.replace('"epoch":5', '"epoch":-5')],
])('after %s, only both clusters together name the primary', async (_, text) => {
  const { file } = fileWith(text);
  await file.save(await file.load());
  const { memory } = await file.load();
  const source = at(A, names(A, B, 4));
  expect(decideRoute(memory, { source, destination: undefined }).serving).toBeUndefined();
  expect(decideRoute(memory, { source, destination: at(B, follows(A)) }).serving).toBe('source');
});

test('a failed write is reported and retried', async () => {
  useFakeClock();
  const { file, path } = fileWith('');
  mkdirSync(`${path}.tmp`);
  await file.save(STATE);
  expect(file.problem).toContain('could not write');
  rmSync(`${path}.tmp`, { recursive: true });
  await vi.advanceTimersByTimeAsync(1_000);
  await file.save(STATE);
  expect(file.problem).toBeUndefined();
  expect(JSON.parse(readFileSync(path, 'utf8'))).toMatchObject(JSON.parse(FORMAT_1));
  expect(file.save(STATE)).toBeUndefined();
});

test('a rising revision is written regularly, and at once when the primary is lost', async () => {
  useFakeClock();
  const { file } = fileWith('');
  const stateAt = (revision: number): GatewayState => ({
    ...STATE,
    memory: { ...STATE.memory, lastServed: { side: 'destination', revision } },
  });
  const storedAfter = async (revision: number, isServing: boolean) => {
    await file.save(stateAt(revision), { isServing });
    return (await file.load()).memory.lastServed?.revision;
  };
  expect([await storedAfter(1, true), await storedAfter(2, true)]).toEqual([1, 1]);
  await vi.advanceTimersByTimeAsync(15_000);
  expect([await storedAfter(3, true), await storedAfter(4, false)]).toEqual([3, 4]);
});

test('the identified addresses outlive the process', async () => {
  const { file } = fileWith('');
  const identity = { clusterId: B, memberId: 7n, protocol: 'json' } as const;
  const destination = [{ url: 'http://b:1', address: '192.0.2.1', identity }];
  await file.save({ ...STATE, known: { source: [], destination } });
  expect((await file.load()).known).toEqual({ source: [], destination });
});
