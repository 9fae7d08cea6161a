import { expect, test } from 'vitest';
import type { PeerHttp } from '../../src/transport/peer-http.ts';
import { VersionCache } from '../../src/transport/version-cache.ts';

test('ignores a version that arrives after the cache was stopped', async () => {
  const events: string[] = [];
  let answer: () => void = () => undefined;
  const responded = new Promise<void>(resolve => {
    answer = resolve;
  });
  const body = Buffer.from('{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}');
  const http = {
    urlOf: async () => 'http://h1:2380',
    get: () => responded.then(() => ({ status: 200, clusterId: '5', body })),
  };
  const versions = new VersionCache(
    http as unknown as PeerHttp,
    () => [{ id: 1n, peerUrls: ['http://h1:2380'] }],
    { onVersions: () => events.push('versions') },
  );
  const polled = versions.poll();
  versions.stop();
  answer();
  expect(await polled).toBe(true);
  expect(events).toEqual([]);
});
