import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeBytes } from '../../../src/base/util/files.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { seedingProblems } from '../../../src/replica/failback/promoted.ts';
import { PromotableStandby } from '../../../src/replica/promote/promotable-standby.ts';
import { readPromotionFacts } from '../../../src/replica/records/promotion-facts.ts';

vi.mock('../../../src/replica/virtual-members/adopter.ts');
vi.mock('../../../src/replica/promote/standby-revision.ts', () => ({
  readStandbyRevision: async () => 20,
  findApplied: async () => undefined,
}));

const { signal } = new AbortController();

function newContext() {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-facts-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  return contextOf(loadConfig({ dataDir }, {}), pino({ enabled: false }));
}

/** A session without a source, whose log ends at index 50 and whose standby is at revision 20. */
function standbyOf(context: ReturnType<typeof newContext>, commit: number, isLeading = false) {
  const nothing = async () => undefined;
  const parts = {
    disconnect: nothing,
    log: { lastIndex: 50, hardState: { term: 2 } },
    link: { node: { commit }, leaderCommit: { rate: 0, msSinceCaughtUp: 0 }, members: [] },
    clientPorts: { members: [] },
    cluster: { virtual: [{ id: 1n, peerUrls: ['http://127.0.0.1:2391'] }] },
    node: {
      leader: { isLeading, skip: { owed: 1_000, jump: 0 } },
      committed: nothing,
      promotion: {
        end: nothing,
        commitFirst: nothing,
        skipRevisions: async (
          read: () => Promise<number>,
          skip: (revision: number) => Promise<unknown>,
        ) => skip(await read()),
        resetWatches: nothing,
        transferLeadership: async () => removal.abort(),
      },
    },
    members: { cluster: { real: [] } },
    watchReset: { outcome: {} },
    options: {},
    readiness: { figures: {} },
    ended: signal,
  };
  const removal = new AbortController();
  return new PromotableStandby(context as never, { ...parts, removed: removal.signal } as never);
}

test.each([
  { commit: 47, isLeading: false, expected: 17 },
  { commit: 10, isLeading: false, expected: 0 },
  { commit: 52, isLeading: false, expected: 20 },
  { commit: 47, isLeading: true, expected: 20 },
])('the common revision excludes uncommitted entries that were sent: %j', async row => {
  const context = newContext();
  const standby = standbyOf(context, row.commit, row.isLeading);
  await standby.prepareFailback();
  await standby.endReplication(true, signal);
  // A new process finishes the promotion.
  await standbyOf(context, 50).transferLeadership(signal);
  expect(await readPromotionFacts(context.config.dataDir)).toMatchObject({
    virtualUrls: ['http://127.0.0.1:2391'],
    commonRevision: row.expected,
  });
});

test("a switchover's steps store nothing for a failback", async () => {
  const context = newContext();
  await standbyOf(context, 50, true).endReplication(false, signal);
  expect(readdirSync(context.config.dataDir.path)).toEqual([]);
});

test('the old source is overwritten only if the promoted cluster has the data, and it fits', async () => {
  const state = { clusterId: 11n, revision: 7, databaseBytes: 0, version: '3.6.0' };
  const needs = { clusterId: 11n, commonRevision: 7, dir: tmpdir(), unsavedBytes: 0 };
  const free = await freeBytes(needs.dir);
  expect(await seedingProblems(state, needs)).toEqual([]);
  for (const [stateChange, needsChange, text] of [
    [{ revision: 6 }, {}, 'below the common revision 7'],
    [{ clusterId: 12n }, {}, 'now lead to cluster c'],
    [{ databaseBytes: 0.75 * free }, {}, 'no room'],
    [{}, { unsavedBytes: 1.5 * free }, 'no room'],
  ] as const) {
    const problems = seedingProblems({ ...state, ...stateChange }, { ...needs, ...needsChange });
    expect(await problems).toEqual([expect.stringContaining(text)]);
  }
});
