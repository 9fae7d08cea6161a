import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { ClusterObserver } from '../../../src/replica/observe/cluster-observer.ts';
import { locateStandby } from '../../../src/replica/observe/locate-standby.ts';
import { knownClustersFile } from '../../../src/replica/records/known-clusters.ts';
import {
  NO_SWITCHOVER,
  type SwitchoverRecord,
} from '../../../src/replica/records/switchover-record.ts';
import { changed } from '../../../src/replica/records/undo-record.ts';
import { fetchMembers } from '../../../src/transport/discovery.ts';

vi.mock('../../../src/replica/observe/late-members.ts');
vi.mock('../../../src/replica/observe/locate-standby.ts');
vi.mock('../../../src/transport/discovery.ts');

const [STANDBY, UNRELATED] = [2n, 9n];
const [ENDPOINT, PEER, OTHER_PEER] = [
  'http://a.invalid:1',
  'http://a.invalid:2',
  'http://b.invalid:2',
];
const REHEARSAL = changed(undefined, {
  rehearsal: { startedMs: 1 },
  promotion: {
    source: 1n,
    standby: STANDBY,
    learner: 3n,
    members: [],
    term: 5,
    virtualUrls: [],
    openRevision: 9,
  },
});

function serve(clusterId: bigint, peerUrl: string): void {
  const member = {
    id: clusterId,
    name: 's',
    peerUrls: [peerUrl],
    clientUrls: [ENDPOINT],
    isLearner: false,
  };
  vi.mocked(locateStandby).mockResolvedValue([peerUrl]);
  vi.mocked(fetchMembers).mockImplementation(async (_, url) => {
    if (url !== peerUrl) throw new Error('connection refused');
    return { clusterId, members: [member] };
  });
}

async function createObserver(record: () => SwitchoverRecord, sourcePeers?: string) {
  const dataDir = await mkdtemp(join(tmpdir(), 'etcd-syncer-observer-'));
  const config = loadConfig({ mode: 'replica', dataDir, destEndpoints: ENDPOINT, sourcePeers }, {});
  const observer = new ClusterObserver(contextOf(config, pino({ level: 'silent' })), record, {
    sessionPeers: () => [],
    onDetached: () => undefined,
  });
  onTestFinished(async () => {
    await observer.stop();
    await rm(dataDir, { recursive: true });
  });
  return { config, observer };
}

test.each([
  ['peer URL', PEER],
  ['client URL', OTHER_PEER],
])(
  "another cluster at the standby's %s replaces it only after the rehearsal",
  async (_, peerUrl) => {
    let undo = REHEARSAL;
    const { config, observer } = await createObserver(() => ({ count: 0, undo }));
    const storedId = async () => {
      await observer.refresh(60_000);
      return (await knownClustersFile(config.dataDir).read())?.standby?.clusterId;
    };

    serve(STANDBY, PEER);
    await observer.start();
    expect(await storedId()).toBe(STANDBY);
    serve(UNRELATED, peerUrl);
    expect(await storedId()).toBe(STANDBY);
    undo = changed(undo, { promotion: undefined });
    expect(await storedId()).toBe(UNRELATED);
  },
);

test('a cluster that is found at both sides stays known at both', async () => {
  const { observer } = await createObserver(() => NO_SWITCHOVER, PEER);
  serve(STANDBY, PEER);
  await observer.start();
  await observer.refresh(60_000);
  const cluster = { clusterId: STANDBY };
  expect(observer.known).toMatchObject({ source: cluster, standby: cluster });
});

test('a list that was stored with swapped endpoints is dropped', async () => {
  const { config, observer } = await createObserver(() => NO_SWITCHOVER);
  const source = { clusterId: STANDBY, members: [], retiredUrls: [] };
  await knownClustersFile(config.dataDir).write({ source });
  serve(STANDBY, PEER);
  await observer.start();
  await observer.refresh(60_000);
  expect(observer.known).toMatchObject({ source: undefined, standby: { clusterId: STANDBY } });
});
