import { expect, test } from 'vitest';
import { Metrics } from '../../src/base/metrics.ts';
import type { ArchiveStatus } from '../../src/history/archive/status.ts';
import { assessArchive, describeArchive, exportArchive } from '../../src/server/status/archive.ts';

const NOW = Date.parse('2027-01-09T12:00:00Z');
const PERIOD = {
  timeline: 1,
  cluster_id: 'abc',
  source: 'raft',
  from_revision: 1,
  from: '2026-12-10T08:00:00.123Z',
  to: '2027-01-09T11:59:57.000Z',
} as const;
const HEALTHY: ArchiveStatus = {
  url: 's3://backups/prod',
  state: 'shipping',
  retention_seconds: 30 * 86_400,
  interval_seconds: 5,
  periods: [PERIOD],
  loss_seconds: 3,
  proven_at: '2027-01-09T10:00:00.000Z',
  key: 'confirmed',
};
const OUTAGE = { code: 'ARCHIVE_STORE', text: 'connection refused' };

test('the line says what a restore would lose, how far back it reaches, and when that was proven', () => {
  expect(describeArchive(HEALTHY, 'raft', NOW)).toMatchObject({
    state: 'good',
    text: 'Would lose 3.0 s; back to 2026-12-10T08:00:00Z; proven 2.0 h ago',
  });
  const periods = [PERIOD, { ...PERIOD, continues: true as const }, PERIOD];
  const atRest = { ...HEALTHY, periods, loss_seconds: 0, proven_at: undefined };
  expect(describeArchive(atRest, 'raft', NOW).text).toBe(
    'Would lose nothing; back to 2026-12-10T08:00:00Z with 1 gap; not proven yet',
  );
});

test.each<[string, Partial<ArchiveStatus>, string[]]>([
  ['a healthy archive', {}, []],
  ['an unencrypted one', { key: 'none' }, []],
  ['a passive instance', { state: 'passive', loss_seconds: undefined }, []],
  ['a long interval', { interval_seconds: 600, loss_seconds: 610 }, []],
  ['no base', { loss_seconds: undefined, proven_at: undefined }, ['shipping pending']],
  ['a failed request', { problem: OUTAGE }, ['shipping warning']],
  ['an outage', { problem: OUTAGE, loss_seconds: 60 }, ['shipping bad']],
  ['a store that never worked', { problem: OUTAGE, loss_seconds: undefined }, ['shipping bad']],
  ['a refusal', { problem: { code: 'ARCHIVE_REFUSED', text: '' } }, ['shipping bad']],
  ['a silent backlog', { loss_seconds: 60 }, ['shipping bad']],
  ['an old proof', { proven_at: '2027-01-07T10:00:00.000Z' }, ['proof pending']],
  ['a failed proof', { proof_problem: { code: 'ARCHIVE_PROOF', text: '' } }, ['proof warning']],
  ['deleted objects whose originals remain', { hidden_objects: 15 }, ['proof warning']],
  ['damage', { proof_problem: { code: 'ARCHIVE_DAMAGED', text: '' } }, ['proof warning']],
  [
    'a difference before any proof',
    { loss_seconds: undefined, proof_problem: { code: 'ARCHIVE_PROOF', text: '' } },
    ['shipping pending', 'proof warning'],
  ],
  ['an untried key', { key: 'not-confirmed' }, ['key warning']],
])('the assessment of %s', (_, change, expected) => {
  const findings = assessArchive({ ...HEALTHY, ...change }, 'raft', NOW);
  expect(findings.map(({ subject, state }) => `${subject} ${state}`)).toEqual(expected);
});

test('only the instance that writes the archive has its metrics', async () => {
  const metrics = new Metrics('raft');
  const series = async (archive?: ArchiveStatus) => {
    exportArchive(metrics, archive, 'raft');
    return (await metrics.text())
      .split('\n')
      .filter(line => line.startsWith('etcd_syncer_archive'));
  };
  expect(await series({ ...HEALTHY, loss_seconds: 60 })).toEqual(
    expect.arrayContaining([
      'etcd_syncer_archive_loss_seconds 60',
      'etcd_syncer_archive_problem{subject="shipping"} 1',
      'etcd_syncer_archive_problem{subject="key"} 0',
    ]),
  );
  expect(await series({ ...HEALTHY, state: 'passive' })).toEqual([]);
  expect(await series()).toEqual([]);
  metrics.close();
});
