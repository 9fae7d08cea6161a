import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { BaseSequencer, type Reporter, type TestSpecification } from 'vitest/node';
import { DATA_SAFETY, tagsOf } from './tiers.ts';

const TESTS = join(import.meta.dirname, '..');
const FILE = join(TESTS, 'durations.json');

/** In seconds, by path below test/. Files that take about a second or less are left out. */
function readDurations(): Record<string, number> {
  return JSON.parse(readFileSync(FILE, 'utf8'));
}

/**
 * Starts the longest files first, so that the workers finish together. Others follow by their size.
 * The files of data safety precede all of them, since the deadline does not skip those.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const durations = readDurations();
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      durations[relative(TESTS, moduleId)] ?? 0;
    const sorted = (await super.sort(files)).sort((a, b) => secondsOf(b) - secondsOf(a));
    const { safety = [], others = [] } = Object.groupBy(sorted, ({ moduleId }) =>
      tagsOf(readFileSync(moduleId, 'utf8')).includes(DATA_SAFETY) ? 'safety' : 'others',
    );
    return [...safety, ...others];
  }
}

/** With RECORD_DURATIONS=1, updates the durations of the files that have passed. */
export const recordDurations: Reporter = {
  onTestRunEnd(modules) {
    if (process.env.RECORD_DURATIONS !== '1') return;
    const durations = readDurations();
    for (const module of modules.filter(each => each.state() === 'passed')) {
      const seconds = Math.round(module.diagnostic().duration / 1_000);
      durations[relative(TESTS, module.moduleId)] = seconds;
    }
    const kept = Object.entries(durations)
      .filter(([name, seconds]) => seconds > 1 && existsSync(join(TESTS, name)))
      .sort(([a], [b]) => (a < b ? -1 : 1));
    writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(kept), undefined, 2)}\n`);
  },
};
