import { describe, expect, test } from 'vitest';
import { formatBytes, formatCount } from '../../../src/base/util/units.ts';
import { buildStatus } from '../../../src/server/status/build-status.ts';
import type { Status } from '../../../src/server/status/status.ts';
import * as text from '../../../src/server/status/text/status-text.ts';
import type { Terminal } from '../../../src/server/status/text/text-layout.ts';
import { assess, FOLLOWING } from './example-status.ts';

const formatStatus = (status: Status, terminal?: Terminal): string =>
  text.formatStatus(assess(status), terminal);
const formatStatusLine = (status: Status): string => text.formatStatusLine(assess(status));

const EMPTY = buildStatus('replicating', 7, [], undefined, { mode: 'mirror', source: 'raft' });

const BUSY: Status = {
  ...EMPTY,
  source: FOLLOWING.source,
  positions: { ...EMPTY.positions, confirmed: 90_112 },
  lag: { entries: 123_456, bytes: 200_000_000, seconds: 3.25 },
  throughput: {
    entries_per_second: 99_999.6,
    bytes_per_second: 52_428_800,
    received_bytes_per_second: 0,
  },
  ha: { role: 'passive', replica: 'two', writer: { name: 'one', url: 'http://one' }, takeovers: 0 },
  check: { at: '2026-01-01T00:00:00.000Z', keys: 1_000_000, differences: 0, seconds: 60 },
  last_errors: [{ at: '2026-01-01T00:00:01.000Z', code: 'DEST_UNREACHABLE', message: 'away' }],
};

/** The output from the verdict on, at 60 columns. */
function verdictLines(verdict: NonNullable<Status['verdict']>): string[] {
  const output = formatStatus({ ...BUSY, verdict }, { columns: 60 });
  return output.slice(output.indexOf(`✗ ${verdict.text}`)).split('\n');
}

describe('the human-readable status', () => {
  const verdict = {
    state: 'bad',
    text: 'The standby is not accepting writes',
    detail: 'Every entry known committed is confirmed.',
    since: '2026-01-01T00:00:00.000Z',
    code: 'DEST_NOSPACE',
    action: 'Compact, defragment, then disarm the alarm.',
  } as const;

  test('lists the work in progress', () => {
    const status = { ...BUSY, tasks: [{ step: 'hashing', detail: '6.0 s so far', seconds: 6 }] };
    expect(formatStatus(status)).toContain('In progress\n  - hashing: 6.0 s so far');
    expect(formatStatusLine(status)).toContain('hashing: 6.0 s so far');
  });

  test('states the problem and the advice, wrapped to the terminal width', () => {
    const lines = verdictLines(verdict);
    expect(lines.slice(0, 7)).toEqual([
      '✗ The standby is not accepting writes',
      '  Since 2026-01-01T00:00:00Z. Every entry known committed',
      '  is confirmed.',
      '  What to do: Compact, defragment, then disarm the alarm.',
      '  For the background, run',
      '  `etcd-syncer explain DEST_NOSPACE`.',
      '',
    ]);
    for (const line of lines) expect(line.length).toBeLessThan(60);
    expect(formatStatusLine({ ...BUSY, verdict })).toMatch(
      /^The standby is not accepting writes: /,
    );
  });

  test('breaks a command only if it must, and then as a shell continues it', () => {
    const dryRun = '`etcd-syncer promote --accept-loss --dry-run';
    const { code: _code, ...uncoded } = verdict;
    const linesOf = (action: string): string[] => verdictLines({ ...uncoded, action }).slice(4, 6);
    expect(linesOf(`Run ${dryRun}\`.`)[0]).toBe(`  ${dryRun}\`.`);
    expect(linesOf(`Run ${dryRun} --data-dir='/var/my data'\`.`)).toEqual([
      `  ${dryRun} \\`,
      "  --data-dir='/var/my data'`.",
    ]);
  });

  test('fits the most important figures on one line', () => {
    expect(formatStatusLine(BUSY)).toContain(
      'failover: yes  two, passive: one is active (http://one)  lag 123,456 entries, 190.7 MiB, 3.250 s  100,000 entries/s, 50.0 MiB/s  confirmed 90112  last error DEST_UNREACHABLE 2026-01-01T00:00:01.000Z',
    );
  });

  test('reports problems and omits figures that are not available', () => {
    const line = formatStatusLine({
      ...EMPTY,
      destination: { ...EMPTY.destination, blocked: true, consistent: false },
    });
    expect(line).toContain(
      '  NOT connected to the primary  standby NOT accepting writes  NOT consistent',
    );
  });

  test('reports a silent leader even though other members have streams', () => {
    const silent: Status = { ...BUSY, source: { ...BUSY.source, silent_seconds: 61.2 } };
    expect(formatStatusLine(silent)).toContain('NO messages from the primary for 61 s');
  });

  test('reports that no member can connect to the peer URL, even though outbound streams work', () => {
    const [peer] = BUSY.source.peers;
    if (peer === undefined) throw new Error('no peer');
    const peers = [{ ...peer, servedMessageStream: false }];
    const unreachable: Status = { ...BUSY, source: { ...BUSY.source, peers } };
    expect(formatStatus(unreachable)).toContain(
      'NO primary member reaches the advertised peer URL',
    );
    expect(formatStatusLine(unreachable)).toContain('not reached by the primary');
    expect(formatStatus(BUSY)).not.toContain('NO primary member');
  });

  test('shows no figures before the source is open', () => {
    expect(formatStatus({ ...EMPTY, phase: 'seating' })).toMatch(/\n\nphase .*$/);
  });

  test('has rows for the last check and the active instance', () => {
    expect(formatStatus(BUSY)).toMatch(/^check +2026.*, 1,000,000 keys: no differences$/m);
    expect(formatStatus(BUSY)).toMatch(/^instance +two, passive: one is active/m);
    const failed: Status = {
      ...BUSY,
      check: {
        at: '2026',
        keys: 1,
        differences: 3,
        seconds: 1,
        failed_at: '2027',
      },
    };
    expect(formatStatus(failed)).toMatch(
      /^check +2026, 1 keys: 3 DIFFERENCES; a later check failed at 2027/m,
    );
  });

  test.each([
    [0, '0 B'],
    [1_023, '1023 B'],
    [1_024, '1.0 KiB'],
    [1_048_575, '1.0 MiB'],
    [2 ** 60, '1024.0 PiB'],
  ])('formats %d bytes', (bytes, text) => {
    expect(formatBytes(bytes)).toBe(text);
  });

  test('formats counts with thousands separators', () => {
    expect(formatCount(1_234_567)).toBe('1,234,567');
    for (const count of [0, 999, 1_000, -123_456, 1_234.567_89, Number.MAX_SAFE_INTEGER])
      expect(formatCount(count)).toBe(count.toLocaleString('en-US'));
  });
});
