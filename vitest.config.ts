import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import type { Reporter } from 'vitest/node';
import { LongestFirst, recordDurations } from './test/kit/durations.ts';
import { NO_CLOUD, NO_LOCAL_SERVICES } from './test/kit/main-file.ts';
import { NotRunReporter } from './test/kit/not-run.ts';
import { requirements } from './test/kit/requirements.ts';
import {
  DATA_SAFETY,
  IS_NIGHTLY,
  NIGHTLY_REASONS,
  startsServers,
  TIER,
  TIERS,
  type Tier,
  tierOf,
} from './test/kit/tiers.ts';

/** Prints why a test that passed at its second try had failed: Vitest only counts the tries. */
const firstFailures: Reporter = {
  onTestCaseResult(test) {
    if (test.diagnostic()?.flaky !== true) return;
    for (const { stack, message } of test.result().errors ?? []) {
      process.stdout.write(`first try of "${test.fullName}": ${stack ?? message}\n`);
    }
  },
};

const FILES = readdirSync(join(import.meta.dirname, 'test'), { recursive: true, encoding: 'utf8' })
  .filter(name => name.endsWith('.test.ts'))
  .map(name => {
    const path = join('test', name);
    const text = readFileSync(join(import.meta.dirname, path), 'utf8');
    return { path, tier: tierOf(path, text), project: projectOf(path, text) };
  });

/**
 * A file needs a process of its own if it mocks a module, or if it reads the process's timers or
 * tasks, which may include an earlier file's. All others share loaded modules.
 */
function projectOf(path: string, text: string): 'pure' | 'pure-mocked' | 'etcd' | 'last' {
  if (startsServers(path)) return 'etcd';
  if (text.includes('skipIfLate(')) return 'last';
  return /(vi\.mock|getTimerCount|runningTasks|currentTasks|showProgress)\(/.test(text)
    ? 'pure-mocked'
    : 'pure';
}

function filesOf(tier: Tier): string[] {
  return FILES.filter(file => file.tier === tier).map(({ path }) => path);
}

const TAGS = [
  ...[...TIERS, ...NIGHTLY_REASONS].map(name => ({ name })),
  // With a retry, a race that loses data in one run of five would fail only one run of 25.
  { name: DATA_SAFETY, retry: 0 },
  ...requirements(),
];

/** The nightly run repeats the other tiers, on every release. */
function project(name: ReturnType<typeof projectOf>) {
  const include = FILES.filter(file => file.project === name)
    .filter(({ tier }) => TIER === undefined || IS_NIGHTLY || tier === TIER)
    .map(({ path }) => path);
  // A developer's COLUMNS would wrap the output that tests match.
  const env = { ...NO_LOCAL_SERVICES, ...NO_CLOUD, COLUMNS: '' };
  // CI runs Vitest twice, on the same modules.
  return { name, include, tags: TAGS, env, fsModuleCache: true };
}

/** By default, `expect.poll` gives up after a second. */
const EXPECT = { poll: { timeout: 60_000 } };

const WITHOUT_SERVERS = {
  sequence: { groupOrder: 0 },
  // Some files wait for sockets and timers.
  maxWorkers: availableParallelism() + 1,
  // Generous, because the machine may be busy with other work.
  testTimeout: 60_000,
  // The simulation's hooks bundle the program.
  hookTimeout: 300_000,
  expect: EXPECT,
};

export default defineConfig({
  test: {
    reporters: ['default', firstFailures, recordDurations, new NotRunReporter(filesOf)],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          ...WITHOUT_SERVERS,
          ...project('pure'),
          isolate: false,
        },
      },
      {
        test: { ...WITHOUT_SERVERS, ...project('pure-mocked') },
      },
      {
        test: {
          ...project('etcd'),
          globalSetup: ['test/kit/in-memory.ts', 'test/kit/servers.setup.ts'],
          setupFiles: ['test/kit/leaks.setup.ts', 'test/kit/deadline.setup.ts'],
          sequence: { groupOrder: 1 },
          // These files mostly wait for real servers, so more run at once than there are cores.
          // Even idle servers need CPU, so on a slow machine still more only starve each other.
          maxWorkers: 4,
          isolate: false,
          maxConcurrency: 2,
          testTimeout: 240_000,
          hookTimeout: 120_000,
          expect: EXPECT,
          // Many processes share a few cores. The report names each test that needed its retry.
          retry: process.env.CI === undefined ? 0 : 1,
        },
      },
      {
        // See test/kit/deadline.ts.
        test: { ...WITHOUT_SERVERS, ...project('last'), sequence: { groupOrder: 2 } },
      },
    ],
  },
});
