import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { ReplacedLearners } from '../../../src/storage/data-dir/replaced-learners.ts';

/** Starts from a file of 0.6.0 that lists learner 1, and returns the learners that count afterwards. */
async function replacedAfter(steps: string): Promise<number[]> {
  const dataDir = new DataDir(mkdtempSync(join(tmpdir(), 'etcd-syncer-replaced-')));
  onTestFinished(() => rmSync(dataDir.path, { recursive: true }));
  writeFileSync(dataDir.evidence('replacedLearners'), '{"format":1,"evidence":["1"]}');
  const learners = new ReplacedLearners(dataDir, createLogger({ level: 'silent', format: 'json' }));
  for (const [verb, id = ''] of steps.split(', ').map(step => step.split(' ')))
    await (verb === 'remove' ? learners.add(BigInt(id)) : learners.noteAcquired(BigInt(id)));
  const ids = [1, 2, 3];
  const known = await Promise.all(ids.map(id => learners.has(BigInt(id))));
  return ids.filter((_, i) => known[i]);
}

test.each([
  ['a restart keeps them', 'acquire 2, acquire 2', [1]],
  ['an unbroken series counts in full', 'acquire 2, remove 2, acquire 3', [1, 2]],
  ['a successor that has vanished voids them', 'acquire 2, acquire 3', []],
  ["so does another instance's learner in between", 'acquire 2, remove 3, acquire 4', [3]],
])('replaced learners: %s', async (_, steps, expected) => {
  expect(await replacedAfter(steps)).toEqual(expected);
});
