import { expect, test } from 'vitest';
import type { ClusterView, PairView } from '../../src/clusters/primary/decide.ts';
import type { PrimaryRecord } from '../../src/clusters/primary/record.ts';
import { MemberMetrics } from '../../src/etcd/client/member-metrics.ts';
import { isWriteFence, WRITE_FENCE_ID } from '../../src/etcd/client/write-fence.ts';
import {
  assessOutage,
  findObjection,
  type LocalEvidence,
} from '../../src/old-source/write-fence/decide.ts';

const [OLD, NEW] = [0xan, 0xbn];
const HOUR_MS = 3_600_000;
const PROMOTED_MS = 100 * HOUR_MS;
const RECORD: PrimaryRecord = {
  primary: NEW,
  standby: OLD,
  epoch: PROMOTED_MS,
  cause: 'promotion',
  isOpen: true,
};
const RETURN: PrimaryRecord = { ...RECORD, primary: OLD, standby: NEW, epoch: PROMOTED_MS + 1 };
const LOCAL: LocalEvidence = {
  outage: { kind: 'restarted', firstStartMs: PROMOTED_MS + 1_000 },
  isPromotedWritten: true,
};

function pairWith(old: Partial<ClusterView> = {}, promoted: Partial<ClusterView> = {}): PairView {
  const empty = { records: [], unreadable: [], follows: [] };
  return {
    source: { ...empty, clusterId: OLD, ...old },
    destination: { ...empty, clusterId: NEW, records: [RECORD], ...promoted },
  };
}

test.each([
  ['all have restarted', [10, 20, 59], 'restarted'],
  ['one has kept running', [10, 20, 60], 'survived'],
  ['one has kept running, and one does not tell', [10, undefined, 600], 'survived'],
  ['one does not tell', [10, 20, undefined], 'unknown'],
  ['there is no voter', [], 'unknown'],
])('60 ms after the loss of contact, %s', (_, uptimesMs, kind) => {
  expect(assessOutage(uptimesMs, 40, 100).kind).toBe(kind);
});

test('stops an old primary that has restarted, once clients use the new one', () => {
  expect(findObjection(LOCAL, pairWith())).toBeUndefined();
});

test.each<[Partial<LocalEvidence>, PairView, string]>([
  [{ outage: { kind: 'survived' } }, pairWith(), 'kept running'],
  [{ outage: { kind: 'unknown' } }, pairWith(), 'known to have restarted'],
  [
    { outage: { kind: 'restarted', firstStartMs: PROMOTED_MS - HOUR_MS } },
    pairWith(),
    'long before',
  ],
  [{ isPromotedWritten: false }, pairWith(), 'no client'],
  [{}, pairWith({}, { records: [{ ...RECORD, isOpen: false }] }), 'closed'],
  [{}, pairWith({}, { records: [] }), 'it is the primary'],
  [{}, pairWith({ records: [RETURN] }), 'it is the primary'],
  [{}, pairWith({}, { unreadable: [RECORD] }), 'damaged'],
  [{}, pairWith({ clusterId: 0xcn }), 'other cluster IDs'],
  [{}, pairWith({ follows: [{ source: NEW, state: 'following' }] }), 'a standby'],
  [{}, pairWith({}, { follows: [{ source: OLD, state: 'rehearsing' }] }), 'not been promoted'],
])('objects, case %#', (local, pair, reason) => {
  expect(findObjection({ ...LOCAL, ...local }, pair)).toContain(reason);
});

test("a member's uptime comes from its own clock alone", () => {
  const uptimeAt = (date: string | undefined, page = 'process_start_time_seconds 1.0005e+03') =>
    new MemberMetrics(page, date).maxUptimeMs;
  const date = new Date(1_060_000).toUTCString();
  expect(uptimeAt(date)).toBe(60_500);
  expect(uptimeAt(date, '')).toBeUndefined();
  expect(uptimeAt(undefined)).toBeUndefined();
  expect(uptimeAt(new Date(0).toUTCString())).toBeUndefined();
});

test('the fence is told from a real alarm', () => {
  expect(isWriteFence(`memberID:${WRITE_FENCE_ID} alarm:NOSPACE `)).toBe(true);
  expect(isWriteFence(`memberID:1${WRITE_FENCE_ID} alarm:NOSPACE `)).toBe(false);
  expect(isWriteFence(`memberID:${WRITE_FENCE_ID} alarm:CORRUPT `)).toBe(false);
});
