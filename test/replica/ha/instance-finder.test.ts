import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { InstanceFinder } from '../../../src/replica/ha/instance-finder.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import type { PeerHttp } from '../../../src/transport/peer-http.ts';

const VIRTUAL = 'http://b:2480';

test("only the latest learner URLs of each virtual member's instance are kept", async () => {
  const dataDir = new DataDir(await mkdtemp(join(tmpdir(), 'etcd-syncer-finder-')));
  onTestFinished(() => rm(dataDir.path, { recursive: true }));
  const file = dataDir.learnerUrls;
  const poll = async (urls: readonly string[], learnerUrl?: string, hasRecord = true) => {
    const get = async () => {
      if (learnerUrl === undefined) throw new Error('the instance is down');
      const info = { name: 'b', url: 'http://b:9380', learnerUrls: [learnerUrl], rank: 0 };
      return { body: Buffer.from(JSON.stringify(info)) };
    };
    const http = { get } as unknown as PeerHttp;
    const finder = new InstanceFinder({
      http,
      file,
      knowsLearner: () => hasRecord,
      logger: pino({ enabled: false }),
    });
    await finder.poll(urls, 1n, new AbortController().signal);
    return await file.read();
  };
  expect(await poll([VIRTUAL], 'http://old:2390')).toEqual({ [VIRTUAL]: ['http://old:2390'] });
  expect(await poll([VIRTUAL], 'http://new:2390')).toEqual({ [VIRTUAL]: ['http://new:2390'] });
  expect(await poll([VIRTUAL])).toEqual({ [VIRTUAL]: ['http://new:2390'] });
  // After an adoption, the other instance still has its learner, but no virtual member.
  expect(await poll([], undefined, false)).toEqual({ [VIRTUAL]: ['http://new:2390'] });
  expect(await poll([])).toEqual({});
});
