import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type Reporter, type TestSpecification } from 'vitest/node';

/** Prints why a test that passed at its second try had failed: Vitest only counts the tries. */
const firstFailures: Reporter = {
  onTestCaseResult(test) {
    if (test.diagnostic()?.flaky !== true) return;
    for (const { stack, message } of test.result().errors ?? []) {
      process.stdout.write(`first try of "${test.fullName}": ${stack ?? message}\n`);
    }
  },
};

/** Under `npm run test:all`, each of these files takes about a third of the whole run. */
const LONGEST = /\/(planted|resync)\.etcd\.test\.ts$/;

/** Starts the longest files first. In a new clone, Vitest knows only the files' sizes. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (LONGEST.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

const WITH_SERVERS = ['test/**/*.etcd.test.ts'];

/** The files with servers that `npm test` runs: the main path of each configuration, and the oracle. */
const QUICK = [
  'mirror/ha/takeover',
  'mirror/writer/writer',
  'oracle/oracle',
  'replica/follow',
  'replication/{matrix,snapshot}',
  'sources/watch/follow',
  'sources/zookeeper/follow',
].map(files => `test/${files}.etcd.test.ts`);

/**
 * The files that only `npm run test:all` runs, so that CI ends within an hour on a slow machine.
 * Most of them take minutes to go through the variants of one topic.
 */
const EXTENDED = [
  'history/{oracle,space}',
  'mirror/ha/{graceful-takeover,zookeeper}',
  'mirror/promote/hostile-source',
  'replication/bad-input-{destination,local,source}',
  'replication/{auth-logins,lift,moved-clients,new-standby,other-history,snapshot-faults}',
  'sources/watch/{diverged-history,ha,permissions,side-by-side}',
  'sources/zookeeper/{histories,preflight,registry,server-faults,stopped}',
  'transport/hostile-process',
].map(files => `test/${files}.etcd.test.ts`);

/** The files without servers that `npm test` leaves to `test:rest`: each needs over five seconds of CPU. */
const SLOW = [
  'deploy/{helm-switchover,package,promtool}',
  'etcd/wire/{captured,redact-passwords}',
  'replication/tls',
  'sources/raft/password-memory',
  'storage/state/many-keys',
  'surface',
  'transport/fake-leader',
].map(files => `test/${files}.test.ts`);

/**
 * The files that mock a module, or count timers, which an earlier file's closing connections may
 * still set. Each needs a process of its own; all others share loaded modules.
 */
const MOCKING = readdirSync(join(import.meta.dirname, 'test'), {
  recursive: true,
  encoding: 'utf8',
})
  .filter(file => file.endsWith('.test.ts'))
  .map(file => join('test', file))
  .filter(file =>
    /vi\.(mock|getTimerCount)\(/.test(readFileSync(join(import.meta.dirname, file), 'utf8')),
  );

/** `quick` for `npm test`, `rest` for `npm run test:rest`; without it, all files run. */
const PART = process.env.TEST_PART;

/** By default, `expect.poll` gives up after a second. */
const EXPECT = { poll: { timeout: 60_000 } };

const WITHOUT_SERVERS = {
  sequence: { groupOrder: 0 },
  // Some files wait for sockets and timers.
  maxWorkers: availableParallelism() + 1,
  // Generous, because the machine may be busy with other work.
  testTimeout: 60_000,
  hookTimeout: 60_000,
  expect: EXPECT,
};

export default defineConfig({
  test: {
    reporters: ['default', firstFailures],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          ...WITHOUT_SERVERS,
          name: 'pure',
          include: PART === 'rest' ? SLOW : ['test/**/*.test.ts'],
          exclude: [...WITH_SERVERS, ...MOCKING, ...(PART === 'quick' ? SLOW : [])],
          isolate: false,
        },
      },
      {
        test: { ...WITHOUT_SERVERS, name: 'pure-mocked', include: PART === 'rest' ? [] : MOCKING },
      },
      {
        test: {
          name: 'etcd',
          globalSetup: ['test/kit/in-memory.ts', 'test/kit/lines.setup.ts'],
          include: PART === 'quick' ? QUICK : WITH_SERVERS,
          exclude: PART === 'rest' ? [...QUICK, ...EXTENDED] : [],
          sequence: { groupOrder: 1 },
          // These files mostly wait for real servers, so more run at once than there are cores.
          maxWorkers: 6,
          isolate: false,
          maxConcurrency: 3,
          testTimeout: 240_000,
          hookTimeout: 120_000,
          expect: EXPECT,
          // Thirty processes share a few cores. The report names each test that needed its retry.
          retry: process.env.CI === undefined ? 0 : 1,
        },
      },
    ],
  },
});
