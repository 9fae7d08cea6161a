import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import { planRepair } from '../../src/check/repair-plan.ts';
import type { Difference, DifferenceKind } from '../../src/check/types.ts';
import { ShownPlan } from '../../src/cli/check/shown-plan.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';

function extra(kind: DifferenceKind, subject: string, destination = ''): Difference {
  return { kind, subject: bytes(subject), source: bytes(''), destination: bytes(destination) };
}

/** Returns the subjects that --yes repairs if `shown` was shown and `found` differs now. */
async function repaired(shown: readonly Difference[], found: readonly Difference[]) {
  const folder = mkdtempSync(join(tmpdir(), 'shown-plan-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const stored = new ShownPlan(new DataDir(folder), 1n, { XDG_RUNTIME_DIR: folder });
  await stored.store(planRepair(shown), createLogger({ level: 'silent', format: 'json' }));
  return (await stored.select(planRepair(found))).map(step => step.subject);
}

test('leaves a key that was written after the plan was shown', async () => {
  const shown = [extra('key-extra', 'a')];
  expect(await repaired(shown, [...shown, extra('key-extra', 'b')])).toEqual(['a']);
});

test.each(['permission', 'user-role'] as const)(
  'leaves a user or role that has gained a grant since: %s',
  async kind => {
    const [first, second] = [extra(kind, 'app', 'first'), extra(kind, 'app', 'second')];
    expect(await repaired([first], [first, second])).toEqual([]);
    expect(await repaired([first, second], [first])).toEqual(['app']);
  },
);
