import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { RunContext } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { DirectionStore } from '../../../src/replica/records/direction-store.ts';

test.each([
  [[], 1],
  [[3], 3],
  [[2], undefined],
  [[1, 3], undefined],
])(
  'with the folders of directions %j, a lost count is recovered as %s',
  async (counts, expected) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-directions-'));
    onTestFinished(() => rmSync(dataDir, { recursive: true }));
    const config = loadConfig({ dataDir }, {});
    for (const count of counts) mkdirSync(config.dataDir.afterSwitchovers(count).path);
    const store = new DirectionStore({ config } as RunContext, () => ({}));
    expect(await store.countToRecover()).toBe(expected);
  },
);
