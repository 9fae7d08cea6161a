import { readdirSync, readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import type { DatabaseSize } from '../../src/download/database-sizes.ts';
import { saveSnapshot } from '../../src/download/save-snapshot.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { field } from '../storage/snapshot/records.ts';

const MIB = 1024 * 1024;

/** A member that streams these parts and then behaves as `last` specifies. */
function memberWith(parts: readonly Buffer[], last: 'end' | 'silence' | 'failure') {
  let isCancelled = false;
  const answers = async function* answers() {
    yield* parts;
    if (last === 'failure') throw Object.assign(new Error('14 UNAVAILABLE: gone'), { code: 14 });
    while (last === 'silence' && !isCancelled) await new Promise(resolve => setTimeout(resolve, 5));
  };
  const stream = Object.assign(Readable.from(answers()), {
    cancel: () => {
      isCancelled = true;
    },
  });
  const client = {
    endpoint: 'http://a:2379',
    status: async () => ({ header: { member_id: 1 } }),
    snapshot: async () => stream,
  } as unknown as EtcdClient;
  return { client, wasCancelled: () => isCancelled };
}

const part = (text: string, remaining: number): Buffer =>
  Buffer.concat([field(2, remaining), field(3, text)]);

/** Reports the bytes in use of a database with a 100 MiB quota, one value for each poll. */
function sizesOf(...used: number[]) {
  const read = async (): Promise<readonly DatabaseSize[]> => {
    const usedBytes = (used.length > 1 ? used.shift() : used[0]) ?? 0;
    const size = { memberId: 1n, entries: 0, bytes: 50 * MIB, quotaBytes: 100 * MIB };
    return [{ ...size, usedBytes }];
  };
  return { read };
}

describe('a snapshot requested from the source', () => {
  test('is saved as it arrives, with progress reports', async () => {
    using folder = new Folder();
    const { client } = memberWith([part('data', 6), part('base', 2), part('!!', 0)], 'end');
    const reports: number[][] = [];
    const file = await saveSnapshot({
      client,
      sizes: sizesOf(MIB),
      dir: folder.path('snapshot'),
      onProgress: (...progress) => reports.push(progress),
      signal: new AbortController().signal,
    });
    expect(readFileSync(file, 'utf8')).toBe('database!!');
    expect(reports).toEqual([
      [4, 10],
      [8, 10],
      [10, 10],
    ]);
  });

  test("is cancelled before the member's database is full", async () => {
    using folder = new Folder();
    const { client, wasCancelled } = memberWith([part('data', 6)], 'silence');
    const saving = saveSnapshot({
      client,
      sizes: sizesOf(50 * MIB, 80 * MIB),
      dir: folder.dir,
      onProgress: () => undefined,
      signal: new AbortController().signal,
    });
    await expect(saving).rejects.toMatchObject({ code: 'SOURCE_SPACE' });
    expect(wasCancelled()).toBe(true);
  });

  test('fails with the cause when the stream breaks or is stopped', async () => {
    using folder = new Folder();
    const stop = new AbortController();
    const options = {
      sizes: sizesOf(MIB),
      dir: folder.dir,
      onProgress: () => undefined,
      signal: stop.signal,
    };
    const { client } = memberWith([part('data', 6)], 'failure');
    await expect(saveSnapshot({ ...options, client })).rejects.toMatchObject({
      code: 'SOURCE_UNREACHABLE',
    });
    const saving = saveSnapshot({ ...options, ...memberWith([], 'silence') });
    stop.abort(new Error('stopped'));
    await expect(saving).rejects.toThrow('stopped');
    expect(readdirSync(folder.dir).every(name => name.startsWith('receiving-'))).toBe(true);
  });
});
