import { expect, test } from 'vitest';
import { healthOf, type Row, reportOf } from '../../src/cli/inspect/all/report.ts';
import { formatTable } from '../../src/cli/inspect/all/table.ts';
import type { ArchiveStatus } from '../../src/history/archive/status.ts';
import { type RecordedState, recorded } from '../server/status/recorded-states.ts';

const PERIOD = {
  timeline: 1,
  cluster_id: 'a',
  source: 'raft',
  from_revision: 1,
  from: '',
  to: '',
} as const;

function rowOf(
  name: string,
  state: RecordedState = 'healthy',
  changes?: Partial<ArchiveStatus>,
): Row {
  const { status, now } = recorded('replica', state);
  const archive: ArchiveStatus = {
    url: 's3://backups',
    state: 'shipping',
    retention_seconds: 86_400,
    interval_seconds: 5,
    periods: [PERIOD],
    loss_seconds: 2,
    proven_at: new Date(now).toISOString(),
    key: 'confirmed',
    ...changes,
  };
  const health = healthOf({ ...status, ...(changes && { archive }) }, undefined, now);
  return { name, selector: `--name=${name}`, ...health };
}

function linesOf(...rows: Row[]): string[] {
  return formatTable(reportOf(rows, []), { columns: 80 }).split('\n');
}

test('fifteen healthy configurations fit one screen', () => {
  const names = Array.from({ length: 15 }, (_, i) => `kubernetes-frankfurt-${i}`);
  const lines = linesOf(...names.map(name => rowOf(name, 'healthy', {})));
  expect(lines.length).toBeLessThan(23);
  expect(lines.filter(line => line.length >= 80)).toEqual([]);
  expect(lines.at(-1)).toBe('What to do: Nothing.');
});

test('the longest name stays whole, and the advice for an outage is under it', () => {
  const name = 'x'.repeat(40);
  const lines = linesOf(rowOf('other'), rowOf(name, 'source-down'));
  expect(lines.filter(line => line.length >= 80)).toEqual([]);
  expect(lines).toContain(name);
  expect(lines.join('\n')).toMatch(new RegExp(`✗ ${name}: .*promote --accept-loss`, 's'));
  expect(lines.join('\n')).not.toContain('other:');
});

test.for<[string, Row, RegExp]>([
  ['no archive', rowOf('a'), /s +yes +- +-$/],
  ['a restart in an outage', rowOf('a', 'restarted'), / unknown +\w+ +- +-$/],
  ['a promotion', rowOf('a', 'promoted'), / promoted +no +- +-$/],
  ['a proven archive', rowOf('a', 'healthy', {}), / 2\.0 s +yes$/],
  ['an untried key', rowOf('a', 'healthy', { key: 'not-confirmed' }), / 2\.0 s +unproven$/],
  ['an empty archive', rowOf('a', 'healthy', { loss_seconds: undefined }), / unknown +no$/],
  ['an unread store', rowOf('a', 'healthy', { periods: undefined }), / unknown +unknown$/],
  ['a passive instance', rowOf('a', 'healthy', { state: 'passive' }), / unknown +unknown$/],
])('the cells for %s', ([, row, cells]) => {
  expect(linesOf(row)[1]).toMatch(cells);
});

test("the standby's age is its lag while it keeps up, and grows in an outage", () => {
  expect(rowOf('a').standby?.age_seconds).toBe(recorded('replica', 'healthy').status.lag.seconds);
  const { status, now } = recorded('replica', 'source-down');
  const ageMs = now - Date.parse(status.replicated_at ?? '');
  expect(rowOf('a', 'source-down').standby?.age_seconds).toBe(ageMs / 1_000);
});

test('the verdict is the worst, and is not good while something is unchecked', () => {
  const stateOf = (rows: Row[], ...unchecked: string[]) => reportOf(rows, unchecked).verdict.state;
  expect(stateOf([rowOf('a')])).toBe('good');
  expect(stateOf([rowOf('a')], 'A folder is closed.')).toBe('warning');
  expect(stateOf([rowOf('a', 'source-down'), rowOf('b', 'rehearsing'), rowOf('c')])).toBe('bad');
});

test('a passive instance says so in place of the age', () => {
  const { status, now } = recorded('replica', 'healthy');
  const health = healthOf({ ...status, phase: 'passive' }, undefined, now);
  expect(linesOf({ selector: '--name=a', ...health })[1]).toContain(' passive ');
});
