import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import type { Reporter } from 'vitest/node';

/** Prints why a test that passed at its second try had failed: Vitest only counts the tries. */
const firstFailures: Reporter = {
  onTestCaseResult(test) {
    if (test.diagnostic()?.flaky !== true) return;
    for (const { stack, message } of test.result().errors ?? []) {
      process.stdout.write(`first try of "${test.fullName}": ${stack ?? message}\n`);
    }
  },
};

const WITH_SERVERS = ['test/**/*.etcd.test.ts'];

/** The files with servers that `npm test` runs: each part once along its main path, in what two cores do in minutes. */
const QUICK = [
  '{base,cli,deploy,faults,kit,oracle,server}/*',
  'etcd/{client,wal}/*',
  'mirror/{pipeline,promote,writer}/*',
  'mirror/check/{bindings,promotion-check}',
  'mirror/ha/{leadership,takeover}',
  'replica/{follow,tls}',
  'replication/{auth-held,both-ways,grpc-proxy,matrix,place,put-back,snapshot,v2-keys}',
  'sources/raft/*',
  'sources/watch/{first-copy,follow}',
  'sources/zookeeper/follow',
  'storage/snapshot/*',
  'transport/source-safety-*',
].map(files => `test/${files}.etcd.test.ts`);

/** `quick` for `npm test`, `rest` for `npm run test:rest`; without it both run. */
const PART = process.env.TEST_PART;

/** Files ending in .etcd.test.ts start real servers and mostly wait for them: more of them at a time than a machine has cores. */
export default defineConfig({
  test: {
    reporters: ['default', firstFailures],
    projects: [
      {
        test: {
          name: 'pure',
          include: PART === 'rest' ? [] : ['test/**/*.test.ts'],
          exclude: WITH_SERVERS,
          sequence: { groupOrder: 0 },
          // Vitest leaves one processor free unless told.
          maxWorkers: availableParallelism(),
          // Nothing here waits for long, but the machine may have much else to do.
          testTimeout: 60_000,
        },
      },
      {
        test: {
          name: 'etcd',
          globalSetup: [
            'test/kit/in-memory.ts',
            'test/kit/lines.setup.ts',
            'test/kit/joined-program.ts',
          ],
          include: PART === 'quick' ? QUICK : WITH_SERVERS,
          exclude: PART === 'rest' ? QUICK : [],
          sequence: { groupOrder: 1 },
          maxWorkers: 6,
          // Nothing is mocked there, and to load the modules anew for each file takes a second.
          isolate: false,
          maxConcurrency: 3,
          testTimeout: 240_000,
          hookTimeout: 120_000,
          // Thirty processes share a few cores there; a test that needed it is named in the report.
          retry: process.env.CI === undefined ? 0 : 1,
        },
      },
    ],
  },
});
