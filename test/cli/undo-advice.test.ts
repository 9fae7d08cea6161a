import { expect, test } from 'vitest';
import { adviseOnSkipped, skipOvertaken } from '../../src/cli/history/undo-saved.ts';
import type { KeyAction } from '../../src/history/undo/decide.ts';
import { requireUnpromoted } from '../../src/cli/promote/undo.ts';
import { resultText } from '../../src/cli/promote/undo-report.ts';
import type { Status } from '../../src/server/status/status.ts';

test("a failback's save without a common revision names --common-revision", () => {
  expect(adviseOnSkipped({ kind: 'failback', common_revision: 0 })).toContain('--common-revision');
  expect(adviseOnSkipped({ kind: 'failback', common_revision: 7 })).toBeUndefined();
  expect(adviseOnSkipped({ kind: 'overwrite', common_revision: 0 })).toBeUndefined();
});

test("`rehearse --end` says if the test's writes await the service", () => {
  const keepsWrites = (mode: 'mirror' | 'replica', pending?: string): boolean =>
    resultText({ outcome: 'undone', pending }, { mode } as Status).some(line =>
      line.includes('keeps its own writes'),
    );
  expect(keepsWrites('mirror', 'stopped')).toBe(true);
  expect([keepsWrites('mirror'), keepsWrites('replica', 'stopped')]).toEqual([false, false]);
});

test.each([
  ['rehearsing', {}, true],
  ['promoted', {}, true],
  ['promoted', undefined, false],
  ['catching-up', {}, false],
] as const)(
  'after an empty plan, the phase %s with the plan %j fails: %s',
  async (phase, plan, fails) => {
    const checked = requireUnpromoted({ phase } as Status, async () => plan);
    if (fails) await expect(checked).rejects.toThrow('nothing was undone');
    else await expect(checked).resolves.toBeUndefined();
  },
);

test('a key that a client has put again since it was examined is skipped, although its value is the same', () => {
  const actions = [7, 8].map(
    modRevision => ({ planned: { key: '/a' }, action: 'revert', modRevision }) as KeyAction,
  );
  skipOvertaken(actions, { examinedRevision: () => 7 });
  expect(actions.map(({ action }) => action)).toEqual(['revert', 'changed']);
});
