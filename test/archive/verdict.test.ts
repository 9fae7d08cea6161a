import { expect, test } from 'vitest';
import { ArchiveVerdicts } from '../../src/archive/service/verdict.ts';
import type { ArchiveServiceStatus } from '../../src/server/status/archive-service.ts';

type Facts = Omit<ArchiveServiceStatus, 'verdict'>;

const NOW_MS = Date.UTC(2027, 0, 1);
const ago = (seconds: number): string => new Date(NOW_MS - seconds * 1_000).toISOString();

const HEALTHY: Facts = {
  version: '1',
  commit: 'a',
  mode: 'archive',
  phase: 'replicating',
  uptime_seconds: 600,
  source: { kind: 'raft', connected: true, silent_seconds: 0 },
  archive: {
    url: 's3://backups',
    state: 'shipping',
    retention_seconds: 86_400,
    interval_seconds: 5,
    loss_seconds: 0,
    proven_at: ago(60),
    key: 'confirmed',
  },
  last_errors: [],
};
const STALE = { archive: { ...HEALTHY.archive, loss_seconds: 300 } };
const REFUSING = { lastError: 'status 412: cluster ID mismatch' } as never;
const lost = (errorSeconds: number): Partial<Facts> => ({
  phase: 'seating',
  last_errors: [{ at: ago(errorSeconds), code: 'TLS_EXPIRED', message: 'it has expired' }],
});

test.for<[string, Partial<Facts>, object]>([
  ['a healthy service', {}, { state: 'good' }],
  ['a start', { phase: 'seating', uptime_seconds: 2 }, { state: 'warning' }],
  ['a lost primary', lost(1), { state: 'bad', code: 'TLS_EXPIRED', detail: 'It has expired.' }],
  ['a lost primary, long after an error', lost(300), { state: 'bad', detail: '' }],
  [
    'a primary that another cluster has replaced',
    { phase: 'seating', source: { kind: 'raft', connected: false, peers: [REFUSING] } },
    { code: 'SOURCE_CLUSTER_MISMATCH', action: expect.stringContaining('etcd-syncer resync') },
  ],
  [
    'a silent primary',
    { source: { kind: 'watch', connected: true, silent_seconds: 20 } },
    { state: 'bad', side: 'source', since: ago(20) },
  ],
  ['a stale archive while catching up', { ...STALE, phase: 'catching-up' }, { state: 'bad' }],
  [
    'an archive that is stale for lack of a primary',
    { ...STALE, phase: 'seating' },
    { side: 'source', detail: expect.stringContaining('would lose') },
  ],
  [
    'a failing history',
    { history: { retention_seconds: 1, bytes: 0, limit_bytes: 1, windows: [], problem: 'full' } },
    { state: 'warning', text: 'Full' },
  ],
])('the verdict of %s', ([, facts, expected]) => {
  const verdict = new ArchiveVerdicts().verdictOf({ ...HEALTHY, ...facts }, NOW_MS);
  expect(verdict).toMatchObject(expected);
});

test('a problem keeps the time at which it began', () => {
  const verdicts = new ArchiveVerdicts();
  verdicts.verdictOf({ ...HEALTHY, ...STALE }, NOW_MS - 5_000);
  expect(verdicts.verdictOf({ ...HEALTHY, ...STALE }, NOW_MS).since).toBe(ago(5));
});
