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

/** Files ending in .etcd.test.ts start real servers and mostly wait for them: more of them at a time than a machine has cores. */
export default defineConfig({
  test: {
    reporters: ['default', firstFailures],
    projects: [
      {
        test: {
          name: 'pure',
          include: ['test/**/*.test.ts'],
          exclude: ['test/**/*.etcd.test.ts'],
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
          include: ['test/**/*.etcd.test.ts'],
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
