import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TlsSource } from '../../src/base/tls/tls.ts';
import type { RunContext } from '../../src/config/context.ts';
import { loadConfig, standbyFilesOf } from '../../src/config/load.ts';
import { makePromotionDurable } from '../../src/replica/adoption/adopter.ts';
import { findStandby } from '../../src/replica/control/find-standby.ts';
import { writeRecord } from '../../src/replica/records/leader-record.ts';
import { removeLearner } from '../../src/sources/raft/remove-learner.ts';

const [SOURCE, STANDBY, LEARNER] = [1n, 2n, 3n];
const PEER = 'http://127.0.0.1:2380';

vi.mock('../../src/sources/raft/remove-learner.ts');
vi.mock('../../src/replica/adoption/adopter.ts');
// The standby has no virtual members left.
vi.mock('../../src/transport/discovery.ts', () => ({
  STRAGGLER_MS: 0,
  fetchMembers: async () => ({
    clusterId: STANDBY,
    members: [{ id: 4n, name: 's0', peerUrls: [PEER], clientUrls: [], isLearner: false }],
  }),
}));

interface Known {
  readonly record?: { readonly standby: bigint; readonly ended?: number };
  readonly seenId?: bigint;
}

async function find({ record, seenId }: Known) {
  const dir = await mkdtemp(join(tmpdir(), 'etcd-syncer-find-'));
  const config = loadConfig({ mode: 'replica', ha: true, dataDir: dir, standbyPeers: PEER }, {});
  const warnings: string[] = [];
  const logger = pino({ level: 'warn' }, { write: line => void warnings.push(line) });
  const tls = await TlsSource.open(standbyFilesOf(config), logger);
  onTestFinished(async () => {
    tls.close();
    vi.mocked(removeLearner).mockReset();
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
    seenId,
    signal: new AbortController().signal,
  };
  const context = { config, logger } as unknown as RunContext;
  const code = await findStandby(context, options).catch(error => error.code);
  return {
    code,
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
  ['was running', { seenId: STANDBY }],
  ['was down', { record: { standby: STANDBY } }],
])('an instance that %s recognizes a promotion whose mark it missed', async (_, known) => {
  expect(await find(known)).toMatchObject({ code: 'STANDBY_REMOVED', isPromoted: true });
  expect(removeLearner).not.toHaveBeenCalled();
});

test('another cluster without virtual members does not count as promoted', async () => {
  const outcome = await find({ record: { standby: 7n } });
  expect(outcome).toMatchObject({ code: 'STANDBY_MEMBERS', isPromoted: false });
});
