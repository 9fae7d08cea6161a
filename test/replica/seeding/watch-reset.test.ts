import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig, standbyFilesOf } from '../../../src/config/load.ts';
import type { SnapshotSender } from '../../../src/replica/seeding/snapshot-sender.ts';
import { WatchReset } from '../../../src/replica/seeding/watch-reset.ts';
import { PeerHttp } from '../../../src/transport/peer-http.ts';

const PAGE = 'etcd_server_id{server_id="a"} 1\netcd_server_proposals_applied_total 7\n';

/** Starts a mock member that serves `pages` pages of metrics, and then drops the connections. */
async function startMember(pages: number): Promise<string> {
  let served = 0;
  const server = createServer((request, response) => {
    response.setHeader('X-Etcd-Cluster-ID', '1');
    if (request.url === '/members') response.end(JSON.stringify([{ id: 10, clientURLs: [url] }]));
    else if (served++ < pages) response.end(PAGE);
    else response.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return url;
}

test.each([
  ['is unreachable', 0, 'none of its client URLs is reachable'],
  ['drops the connection', 1, 'socket hang up'],
  ['lacks the metric', 3, 'has no etcd_debugging_mvcc_watcher_total'],
])('logs why the watches of a member that %s were not counted', async (_, pages, reason) => {
  const lines: unknown[] = [];
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
  const logger = createLogger({ level: 'warn', format: 'json', destination });
  const config = loadConfig({}, {});
  const peerTls = await TlsSource.open(standbyFilesOf(config), logger);
  const http = new PeerHttp(peerTls);
  onTestFinished(() => http.close());
  const peerUrls = [await startMember(pages)];
  const members = [{ id: 10n, name: 's0', peerUrls, clientUrls: [], isLearner: false }];
  const reset = new WatchReset(contextOf(config, logger), {
    clientPorts: () => ({ members, http, peerTls }),
    file: '',
    dir: '',
    sender: {} as SnapshotSender,
    clusterVersion: () => '3.5.0',
    plan: () => ({ jump: 0, keepsHistory: false }),
    signal: new AbortController().signal,
  });
  expect(await reset.prepare(7, new AbortController().signal)).toBe(false);
  expect(lines[0]).toMatchObject({ member: 'a', reason: expect.stringContaining(reason) });
});
