import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { formatSeconds } from '../../src/base/util/units.ts';
import { pageRoutes } from '../../src/server/http/page-routes.ts';
import { HttpServer } from '../../src/server/http/server.ts';

const PAGE = new URL('../../src/server/page/', import.meta.url);

interface Format {
  bytes(value: number): string;
  count(value: number): string;
  seconds(value: number): string;
  ago(seconds: number): string;
}
interface Scale {
  ticks(max: number, units?: readonly number[]): number[];
  runs<T extends { at: number }>(
    points: readonly T[],
    gap: number,
    kindOf?: (point: T) => unknown,
  ): T[][];
  windowFor(seconds: number): { span: number; step: number };
  nearest<T extends { at: number }>(points: readonly T[], at: number): T | undefined;
}

/** Imports one of the page's modules, which are plain JavaScript served to the browser as is. */
async function load<T>(name: string): Promise<T> {
  return (await import(new URL(name, PAGE).href)) as T;
}

const format = await load<Format>('format.js');
const scale = await load<Scale>('scale.js');

async function serve(): Promise<string> {
  const server = new HttpServer(
    { listen: '127.0.0.1:0', tls: {}, tokenFile: undefined },
    createLogger({ level: 'error', format: 'json' }),
  );
  server.add(...pageRoutes());
  await server.listen();
  onTestFinished(() => server.close());
  return `http://127.0.0.1:${server.port}`;
}

describe("the page's files", () => {
  test('are all served, and so is every file they reference', async () => {
    const url = await serve();
    const served = pageRoutes().map(({ path }) => path);
    const files = readdirSync(PAGE).map(name => (name === 'index.html' ? '/' : `/page/${name}`));
    expect(served.toSorted()).toEqual(files.toSorted());
    for (const path of served) {
      const response = await fetch(`${url}${path}`);
      expect(response.status).toBe(200);
      for (const [, named] of (await response.text()).matchAll(/(?:src|href)="(\/page\/[^"]+)"/g))
        expect(served).toContain(named);
    }
  });

  test('load nothing from other origins and have no inline code that the content security policy blocks', async () => {
    const url = await serve();
    const { headers } = await fetch(url);
    const policy = headers.get('content-security-policy') ?? '';
    expect(policy).toContain("default-src 'none'");
    expect(policy).not.toMatch(/unsafe|http:|https:|\*/);
    for (const name of readdirSync(PAGE)) {
      const text = readFileSync(new URL(name, PAGE), 'utf8');
      const foreign = [...text.matchAll(/https?:\/\/[^\s'"]+/g)].map(([found]) => found);
      expect(foreign.filter(found => found !== 'http://www.w3.org/2000/svg')).toEqual([]);
      expect(text).not.toMatch(/innerHTML|eval\(|<script>|\sstyle="|\son\w+="/);
    }
  });

  test('are not sent again when the ETag matches', async () => {
    const url = await serve();
    const { headers } = await fetch(`${url}/page/app.js`);
    const etag = headers.get('etag') ?? '';
    const again = await fetch(`${url}/page/app.js`, { headers: { 'if-none-match': etag } });
    expect([again.status, await again.text()]).toEqual([304, '']);
  });
});

describe('numbers', () => {
  test.each([
    [0, '0', '0 B', '0 s'],
    [0.0042, '0.0', '0 B', '4 ms'],
    [0.9999, '1.0', '1 B', '1.0 s'],
    [9.96, '10', '10 B', '10.0 s'],
    [999.6, '1,000', '1000 B', '16.7 min'],
    [9_999, '9,999', '9.76 KiB', '2.8 h'],
    [10_000, '10.0k', '9.77 KiB', '2.8 h'],
    [123_456_789, '123M', '118 MiB', '1428.9 days'],
    [1e18, '1.00E', '888 PiB', '11574074074074.1 days'],
  ])('%d', (value, count, bytes, seconds) => {
    expect([format.count(value), format.bytes(value), format.seconds(value)]).toEqual([
      count,
      bytes,
      seconds,
    ]);
    expect(seconds, "as in the server's texts").toBe(formatSeconds(value));
  });

  test('formats elapsed time', () => {
    expect([0, 59, 1_806].map(format.ago)).toEqual(['just now', '59 s ago', '30 min ago']);
  });
});

describe('charts', () => {
  test.each([
    [0, undefined, [0, 1]],
    [1, undefined, [0, 0.5, 1]],
    [0.31, undefined, [0, 0.1, 0.2, 0.30000000000000004, 0.4]],
    [1_012, undefined, [0, 500, 1_000, 1_500]],
    [912, [1, 60, 3_600], [0, 300, 600, 900, 1_200]],
    [3_000_000, [1, 1024, 1024 ** 2], [0, 2 ** 20, 2 * 2 ** 20, 3 * 2 ** 20]],
    [88, [1, 60, 3_600], [0, 60, 120]],
  ])('chooses ticks for a maximum of %d', (max, units, expected) => {
    expect(scale.ticks(max, units)).toEqual(expected);
  });

  test.each([1e-7, 0.02, 7, 99_999, 123_456_789, 1e17])(
    'covers a maximum of %d with 2 to 6 ticks',
    max => {
      const marks = scale.ticks(max, [1, 60, 3_600]);
      expect(marks.at(-1)).toBeGreaterThanOrEqual(max);
      expect(marks.length).toBeGreaterThanOrEqual(2);
      expect(marks.length).toBeLessThanOrEqual(6);
    },
  );

  test('widens the time window as the history grows', () => {
    const spans = [0, 299, 301, 1_700, 3_599, 3_601].map(each => scale.windowFor(each).span);
    expect(spans).toEqual([300, 300, 900, 1_800, 3_600, 3_600]);
  });

  test('breaks the curve at a gap in the data', () => {
    const points = [0, 5, 10, 60, 65].map(at => ({ at }));
    expect(scale.runs(points, 15).map(run => run.length)).toEqual([3, 2]);
    expect(scale.runs(points, 15, ({ at }) => at === 5).map(run => run.length)).toEqual([
      1, 1, 1, 2,
    ]);
    expect(scale.runs([], 15)).toEqual([]);
  });

  test('finds the point nearest to the pointer', () => {
    const points = [0, 5, 10].map(at => ({ at }));
    expect([-3, 2, 3, 7.6, 99].map(at => scale.nearest(points, at)?.at)).toEqual([0, 0, 5, 10, 10]);
    expect(scale.nearest([], 1)).toBeUndefined();
  });
});
