import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import type { RunContext } from '../../../src/config/context.ts';
import { loadConfig, standbyFilesOf } from '../../../src/config/load.ts';
import { knowsMember } from '../../../src/learner/membership/former-learner.ts';
import { removeLearner } from '../../../src/learner/membership/remove-learner.ts';
import { makePromotionDurable } from '../../../src/replica/virtual-members/adopter.ts';
import { findStandby } from '../../../src/replica/control/find-standby.ts';
import { writeRecord } from '../../../src/replica/records/leader-record.ts';
import { type ClusterView, fetchMembers } from '../../../src/transport/discovery.ts';

const [SOURCE, STANDBY, LEARNER] = [1n, 2n, 3n];
const PEER = 'http://127.0.0.1:2380';
const VIRTUAL = { id: 5n, name: 'v0', peerUrls: [], clientUrls: [], isLearner: false };
const SEEN = { clusterId: STANDBY, virtual: [VIRTUAL] } as const;

vi.mock('../../../src/learner/membership/former-learner.ts');
vi.mock('../../../src/learner/membership/remove-learner.ts');
vi.mock('../../../src/replica/virtual-members/adopter.ts');
vi.mock('../../../src/base/util/pause.ts');
vi.mock('../../../src/transport/discovery.ts', () => ({
  STRAGGLER_MS: 0,
  fetchMembers: vi.fn(async () => listWith(0)),
}));

function listWith(virtual: number): ClusterView {
  const real = { id: 4n, name: 's0', peerUrls: [PEER], clientUrls: [], isLearner: false };
  const others = Array.from({ length: virtual }, (_, i) => ({
    ...real,
    id: BigInt(5 + i),
    name: `v${i}`,
    peerUrls: [],
  }));
  return { clusterId: STANDBY, members: [real, ...others] };
}

interface Known {
  readonly record?: { readonly standby: bigint; readonly ended?: number };
  readonly hasSeen?: boolean;
  readonly isErased?: boolean;
}

async function find({ record, hasSeen, isErased }: Known) {
  vi.mocked(knowsMember).mockResolvedValue(!isErased);
  const dir = await mkdtemp(join(tmpdir(), 'etcd-syncer-find-'));
  const config = loadConfig({ mode: 'replica', ha: true, dataDir: dir, standbyPeers: PEER }, {});
  const warnings: string[] = [];
  const logger = pino({ level: 'warn' }, { write: line => void warnings.push(line) });
  const tls = await TlsSource.open(standbyFilesOf(config), logger);
  onTestFinished(async () => {
    tls.close();
    vi.mocked(removeLearner).mockReset();
    vi.mocked(fetchMembers).mockReset();
    await rm(dir, { recursive: true });
  });
  if (record !== undefined) {
    const { standby, ...promotion } = record;
    const scope = { source: SOURCE, standby, learner: LEARNER, members: [] };
    await writeRecord(config.dataDir.standby, scope, { term: 1, places: undefined, ...promotion });
  }
  const hasEndedReplication = record?.ended !== undefined;
  const options = {
    tls,
    sourceId: SOURCE,
    hasEndedReplication,
    mayAdopt: true,
    seen: hasSeen ? SEEN : undefined,
    signal: new AbortController().signal,
  };
  const context = { config, logger } as unknown as RunContext;
  const outcome = await findStandby(context, options).then(
    ({ virtual }) => ({ virtual: virtual.length }),
    ({ code }) => ({ code }),
  );
  return {
    ...outcome,
    isPromoted: (await config.dataDir.standbyPromoted.read()) !== undefined,
    warnings,
  };
}

test("a successor removes the record's learner, and warns if it cannot", async () => {
  vi.mocked(removeLearner).mockRejectedValue(new Error('the source is down'));
  expect(await find({ record: { standby: STANDBY, ended: 9 } })).toEqual({
    code: 'STANDBY_REMOVED',
    isPromoted: true,
    warnings: [expect.stringContaining('the source is down')],
  });
  expect(makePromotionDurable).toHaveBeenCalled();
  const learner = { clusterId: SOURCE, memberId: LEARNER };
  expect(removeLearner).toHaveBeenCalledExactlyOnceWith(expect.anything(), learner);
});

test.each<[string, Known]>([
  ['was running', { hasSeen: true }],
  ['was down', { record: { standby: STANDBY } }],
])('an instance that %s recognizes a promotion whose mark it missed', async (_, known) => {
  expect(await find(known)).toMatchObject({ code: 'STANDBY_REMOVED', isPromoted: true });
  expect(removeLearner).not.toHaveBeenCalled();
});

test('an erased standby does not count as promoted, even before the first election', async () => {
  const outcome = await find({ hasSeen: true, isErased: true });
  expect(outcome).toMatchObject({ code: 'STANDBY_INDEPENDENT', isPromoted: false });
});

test('another cluster without virtual members does not count as promoted', async () => {
  const outcome = await find({ record: { standby: 7n } });
  expect(outcome).toMatchObject({ code: 'STANDBY_MEMBERS', isPromoted: false });
});

test.each<[string, Known]>([
  ['an invalid membership', {}],
  ['a promotion', { hasSeen: true }],
])('the old lists of a member that replays its log do not count as %s', async (_, known) => {
  for (const virtual of [0, 1, 2]) vi.mocked(fetchMembers).mockResolvedValueOnce(listWith(virtual));
  expect(await find(known)).toMatchObject({ virtual: 2, isPromoted: false });
});
