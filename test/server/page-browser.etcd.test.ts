// @module-tag ci
// @module-tag chromium

import { expect, onTestFinished, test } from 'vitest';
import { replyJson } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { required } from '../../src/base/util/required.ts';
import { formatSeconds, formatTime } from '../../src/base/util/units.ts';
import { pageRoutes } from '../../src/server/http/page-routes.ts';
import { HttpServer } from '../../src/server/http/server.ts';
import { buildStatus } from '../../src/server/status/build-status.ts';
import type { HistoryResponse } from '../../src/server/status/history.ts';
import { summaryOf } from '../../src/server/status/overview/summary.ts';
import type { AssessedStatus, Status } from '../../src/server/status/status.ts';
import { TestArchive } from '../kit/archive.ts';
import { Browser, findChromium } from '../kit/browser.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { Syncer } from '../kit/syncer.ts';
import { both } from '../replication/bad-input-helpers.ts';
import { assess, REPLICA } from './status/example-status.ts';
import { RECORDED_STATES, recorded } from './status/recorded-states.ts';

const chromium = findChromium() ?? 'chromium';
const POLL_OPTIONS = { timeout: 60_000 };

async function textOf(browser: Browser, id: string): Promise<string> {
  return String(await browser.evaluate(`document.getElementById('${id}').textContent`));
}

/** Returns the full height of the page and whether it fits the window's width. */
async function measurePage(browser: Browser): Promise<{ height: number; fitsWidth: boolean }> {
  const found = await browser.evaluate(
    '[document.documentElement.scrollHeight, document.documentElement.scrollWidth <= innerWidth]',
  );
  const [height, fitsWidth] = found as [number, boolean];
  return { height, fitsWidth };
}

test('the page shows live status, then the loss of the source and of the process', async () => {
  await using pair = await Pair.start(both);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['put', 'a', 'secret-value']);
  await using browser = await Browser.start(chromium);
  await browser.size(1240, 900, 'light');
  await browser.open(`http://${pair.syncer.httpAddress}/`);
  await expect
    .poll(() => textOf(browser, 'verdict-text'), POLL_OPTIONS)
    .toMatch(/standby is keeping up/);
  await expect.poll(() => textOf(browser, 'chart-lag'), POLL_OPTIONS).toMatch(/behind \d/);
  await expect.poll(() => textOf(browser, 'failover-text'), POLL_OPTIONS).toBe('Yes');
  expect(await textOf(browser, 'source-cluster')).toMatch(/^primary.*m0leaderup/);
  expect(await textOf(browser, 'peers')).toMatch(/http:\/\/127\.0\.0\.1:\d+.*streams up/);
  // The page must report the lost source even though there is no known lag.
  for (const member of pair.source.members) await member.stop('SIGKILL');
  await expect
    .poll(() => textOf(browser, 'verdict-text'), POLL_OPTIONS)
    .toMatch(/No primary member/);
  expect(await textOf(browser, 'verdict-action')).toMatch(
    /fence.*promote --accept-loss --data-dir=/,
  );
  await expect.poll(() => textOf(browser, 'chart-lag'), POLL_OPTIONS).toMatch(/^Lagunknown/);
  await pair.syncer.kill('SIGKILL');
  await expect
    .poll(() => textOf(browser, 'verdict-text'), POLL_OPTIONS)
    .toMatch(/is not responding/);
  expect(await textOf(browser, 'failover-text')).toBe('Unknown');
  expect(await browser.evaluate('document.title')).toBe(
    '! etcd-syncer is not responding · etcd-syncer',
  );
  const complaints = browser.problems.filter(text => !text.includes('ERR_CONNECTION_REFUSED'));
  expect(complaints).toEqual([]);
});

test('the page renders at 1,000 and 100,000 entries per second, light and dark, wide and narrow', async () => {
  await using browser = await Browser.start(chromium);
  for (const [name, factor, scheme, width] of [
    ['light', 1, 'light', 1240],
    ['dark', 120, 'dark', 1240],
    ['narrow', 1, 'light', 420],
  ] as const) {
    const url = await serveExample(factor);
    await browser.size(width, 900, scheme);
    await browser.open(url);
    await expect.poll(() => textOf(browser, 'about'), POLL_OPTIONS).toMatch(/^version/);
    await expect
      .poll(() => browser.evaluate(`document.querySelectorAll('.curve').length`), POLL_OPTIONS)
      .toBe(8);
    const { height, fitsWidth } = await measurePage(browser);
    expect(fitsWidth, `${name}: the page fits the window's width`).toBe(true);
    await browser.size(width, height, scheme);
    expect((await browser.screenshot()).length).toBeGreaterThan(10_000);
    const label = `document.querySelector('#chart-entries svg').getAttribute('aria-label')`;
    expect(await browser.evaluate(label)).toMatch(/^Entries confirmed: entries .*peak .*\/s/);
  }
  expect(browser.problems).toEqual([]);
});

test('the page shows the fields specific to each source and to replica mode', async () => {
  await using browser = await Browser.start(chromium);
  const counts = {
    nodes: 7,
    sessions: 2,
    closed_nodes: 0,
    digests_equal: 0,
    digest_mismatches: 0,
    digest_differs: false,
    without_digest: 0,
    snapshots: 1,
  };
  const members = [{ id: 'abc', state: 'away', index: 0 }];
  for (const [sections, panel, text, positions] of [
    [{ watch: { comparisons: 0, all_leases: true, auth: false } }, 'source', 'not readable', 6],
    [
      { tasks: [{ step: 'hashing', detail: '6 s left', seconds: 6, done: 1, total: 2 }] },
      'tasks',
      '6 s left',
      6,
    ],
    [{ zookeeper: { way: 'client', ...counts } }, 'source', 'ZooKeeper client', 5],
    [{ zookeeper: { way: 'client', ...counts } }, 'positions', 'primary0x', 5],
    [{ replica: { ...REPLICA, leading: true, members } }, 'destination', 'abcaway', 4],
  ] as const) {
    await browser.open(await serveExample(1, sections));
    await expect.poll(() => textOf(browser, panel), POLL_OPTIONS).toContain(text);
    expect(await browser.evaluate(`document.querySelectorAll('#positions li').length`)).toBe(
      positions,
    );
  }
});

test('the page gives the three answers in every state, and a phone breaks no time', async () => {
  await using browser = await Browser.start(chromium);
  await browser.size(360, 800, 'light');
  for (const mode of ['mirror', 'replica'] as const) {
    for (const state of RECORDED_STATES) {
      const { status, history } = recorded(mode, state);
      const { primary, failover, verdict } = required(summaryOf(status), 'the summary');
      await browser.open(await serve(status, history));
      const answers = () =>
        Promise.all([textOf(browser, 'primary-text'), textOf(browser, 'failover-text')]);
      await expect.poll(answers, POLL_OPTIONS).toEqual([primary.text, failover.text]);
      const first = `[...document.querySelectorAll('.answer:not([hidden]), .verdict')].sort((a, b) => a.offsetTop - b.offsetTop)[0].id`;
      const isProblemElsewhere = primary.state !== 'bad' && verdict.state !== 'good';
      expect(await browser.evaluate(first)).toBe(isProblemElsewhere ? 'verdict' : 'primary');
      expect(await textOf(browser, 'restarts')).not.toContain('grpc-proxy');
      const unmet = `document.querySelectorAll('#conditions [aria-label=unmet]').length`;
      expect(await browser.evaluate(unmet)).toBe(
        status.conditions?.filter(each => each.state === 'unmet').length,
      );
      const { lag_seconds } = required(status.overview, 'the overview').link;
      const lag = lag_seconds === undefined ? 'unknown' : `behind ${formatSeconds(lag_seconds)}`;
      expect(await textOf(browser, 'chart-lag')).toContain(`Lag${lag}`);
      const asOf = `document.querySelector('#data-detail time')?.dateTime`;
      const time = status.overview?.standby_data.as_of;
      if (time) expect(await browser.evaluate(asOf)).toBe(formatTime(time));
      const hasAge = /^Up to date$| old$/.test(await textOf(browser, 'data-text'));
      expect(hasAge, `${mode} ${state}`).toBe(time !== undefined);
      await browser.evaluate(`document.querySelector('details').open = true`);
      const broken = `[...document.querySelectorAll('time')].filter(time => time.getClientRects().length > 1).length`;
      expect(await browser.evaluate(broken), `${mode} ${state}`).toBe(0);
      expect((await measurePage(browser)).fitsWidth, `${mode} ${state}`).toBe(true);
    }
  }
  expect(browser.problems).toEqual([]);
});

test('a flag in a sentence is not broken at any width', async () => {
  await using browser = await Browser.start(chromium);
  const promotion_options = { skip_compaction: true };
  const { status, history } = recorded('mirror', 'healthy', () => ({ promotion_options }));
  await browser.open(await serve(status, history));
  await expect
    .poll(() => textOf(browser, 'failover-detail'), POLL_OPTIONS)
    .toContain('--skip-compaction');
  const rowsAtEachWidth = `(() => {
    const detail = document.getElementById('failover-detail');
    const texts = document.createTreeWalker(detail, NodeFilter.SHOW_TEXT);
    while (texts.nextNode() && !texts.currentNode.data.includes('--skip'));
    const [range, at] = [new Range(), texts.currentNode.data.indexOf('--skip')];
    range.setStart(texts.currentNode, at);
    range.setEnd(texts.currentNode, at + '--skip-compaction'.length);
    return Array.from({ length: 40 }, (_, i) => {
      detail.style.width = 200 + 5 * i + 'px';
      return range.getClientRects().length;
    });
  })()`;
  expect(await browser.evaluate(rowsAtEachWidth)).toEqual(Array(40).fill(1));
});

test('the arrow keys select individual points of a chart', async () => {
  await using browser = await Browser.start(chromium);
  await browser.size(1240, 900, 'light');
  await browser.open(await serveExample(1));
  const now = async () => textOf(browser, 'chart-lag');
  await expect.poll(now, POLL_OPTIONS).toMatch(/behind \d/);
  expect(await now()).not.toMatch(/\d\d:\d\d:\d\d/);
  await browser.evaluate(`document.querySelector('#chart-lag svg').focus()`);
  await browser.send('Input.dispatchKeyEvent', { type: 'keyDown', key: 'ArrowLeft' });
  await expect.poll(now, POLL_OPTIONS).toMatch(/\d\d:\d\d:\d\d/);
});

/** Serves the page with a detailed example status, at `factor` thousand entries per second. */
async function serveExample(factor: number, sections: Partial<Status> = {}): Promise<string> {
  const example = { ...exampleStatus(factor), ...sections };
  const { replica, zookeeper, watch, source, positions } = example;
  const { durable, resolved, checkpoint, ...common } = positions;
  const status: Status = {
    ...example,
    mode: replica ? 'replica' : 'mirror',
    source: { ...source, kind: zookeeper ? 'zookeeper' : watch ? 'watch' : 'raft' },
    positions: {
      ...common,
      ...(!zookeeper && { durable }),
      ...(!replica && { resolved, checkpoint }),
    } as Status['positions'],
  };
  return await serve(assess(status), exampleHistory(factor));
}

async function serve(status: AssessedStatus, history: HistoryResponse): Promise<string> {
  const server = new HttpServer(
    { listen: '127.0.0.1:0', tls: {}, tokenFile: undefined },
    createLogger({ level: 'error', format: 'json' }),
  );
  server.add(
    ...pageRoutes(),
    {
      method: 'GET',
      path: '/status',
      access: 'open',
      handle: (_, to) => replyJson(to, { ...status, summary: summaryOf(status) }),
    },
    {
      method: 'GET',
      path: '/v1/history',
      access: 'open',
      handle: (request, to) =>
        replyJson(to, request.url?.endsWith('since=0') ? history : { ...history, points: [] }),
    },
  );
  await server.listen();
  onTestFinished(() => server.close());
  return `http://127.0.0.1:${server.port}/`;
}

function exampleStatus(factor: number): Status {
  const base = buildStatus('replicating', 93_000, [], undefined, {
    mode: 'mirror',
    source: 'raft',
  });
  const isBehind = factor > 1;
  const peer = (number: number, isUp: boolean) => ({
    id: `8e9e05c52164694${number}`,
    url: `https://10.0.0.${number}:2380`,
    version: '3.5.30',
    msgappStream: number === 1,
    messageStream: isUp,
    servedMessageStream: isUp,
    secondsSinceHeard: 0,
    lastError: isUp ? undefined : 'connect ECONNREFUSED 10.0.0.3:2380',
  });
  const confirmed = 123_456_750;
  const entries = isBehind ? 5_432_100 : 39;
  return {
    ...base,
    source: {
      kind: 'raft',
      cluster_id: 'cdf818194e3a8c32',
      member_id: '91bc3c398fb3c146',
      leader: '8e9e05c521646941',
      term: 4,
      silent_seconds: 0.1,
      connected: true,
      peers: [peer(1, true), peer(2, true), peer(3, false)],
    },
    positions: {
      received: confirmed + entries,
      committed: confirmed + entries,
      durable: confirmed + entries,
      resolved: confirmed + (isBehind ? 20_000 : entries),
      confirmed,
      checkpoint: confirmed,
      source_revision: 98_765_432,
    },
    lag: isBehind
      ? { entries, bytes: 7_123_456_789, seconds: 912 }
      : { entries, bytes: 12_800, seconds: 0.0042 },
    throughput: {
      entries_per_second: 1_012.3 * factor,
      bytes_per_second: 412_000 * factor,
      received_bytes_per_second: 350_000 * factor,
    },
    destination: {
      ...base.destination,
      endpoint: 'https://10.1.0.1:2379',
      leases: 1_204,
      batches: 40_211,
      operations: 1_239_912,
      retries: 3,
    },
    log_bytes: 67_108_864,
    check: {
      at: new Date(Date.now() - 1_800_000).toISOString(),
      keys: 1_000_000,
      differences: 0,
      seconds: 61,
    },
    last_errors: [
      {
        at: new Date(Date.now() - 4_000_000).toISOString(),
        code: 'DEST_UNREACHABLE',
        message: '10.1.0.1:2379 KV/Txn: connect ECONNREFUSED <b>10.1.0.1</b>:2379',
      },
    ],
  };
}

/** One hour of history with varying throughput, a lag spike and a gap. */
function exampleHistory(factor: number): HistoryResponse {
  const now = Date.now() / 1_000;
  const points = Array.from({ length: 720 }, (_, i) => {
    const wave = 0.4 + 0.6 * Math.abs(Math.sin(i / 90)) + 0.05 * Math.sin(i * 1.7);
    const normalLag = 0.004 + 0.002 * Math.sin(i * 2.3) + (i === 500 ? 0.31 : 0);
    return {
      at: now - 3_600 + i * 5,
      lag_entries: 40 * factor,
      lag_bytes: 12_800 * factor,
      lag_seconds: factor > 1 ? (912 * i) / 720 : normalLag,
      entries_per_second: 1_000 * wave * factor,
      bytes_per_second: 410_000 * wave * factor,
      received_bytes_per_second: 350_000 * wave * factor,
    };
  });
  return { interval_seconds: 5, points: points.filter((_, i) => i < 300 || i > 330) };
}

test('the page of an archive alone says what a restore would give, and shows no standby', async () => {
  using archive = await TestArchive.create();
  await using primary = await EtcdCluster.start({ programs: both.source });
  const from = ['--join', '--name=billing', `--source-endpoints=${primary.endpoints}`];
  await using syncer = await Syncer.create([...from, ...archive.writerFlags]);
  syncer.start();
  await syncer.until(status => status.archive?.proven_at !== undefined);
  await using browser = await Browser.start(chromium);
  await browser.size(1240, 900, 'light');
  await browser.open(`http://${syncer.httpAddress}/`);
  await expect
    .poll(() => textOf(browser, 'archive-detail'), POLL_OPTIONS)
    .toMatch(/^It goes back to .*; proven/);
  expect(await textOf(browser, 'archive-text')).toMatch(/^Would lose [^;]*$/);
  expect(await textOf(browser, 'verdict-text')).toContain('private key has not been tried');
  expect(await textOf(browser, 'name')).toBe('billing');
  expect(await browser.evaluate('document.title')).toMatch(/^! billing: /);
  expect(await textOf(browser, 'periods')).toContain('can be restored');
  expect(await browser.evaluate('document.body.innerText')).not.toMatch(
    /standby|failover|undefined/i,
  );
});
