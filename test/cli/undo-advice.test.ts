import { expect, onTestFinished, test, vi } from 'vitest';
import { adviseOnSkipped, skipOvertaken } from '../../src/cli/history/undo-saved.ts';
import type { KeyAction } from '../../src/history/undo/decide.ts';
import { type UndoMethod, undoPromotion } from '../../src/cli/promote/undo-report.ts';

test("a failback's save without a common revision names --common-revision", () => {
  expect(adviseOnSkipped({ kind: 'failback', common_revision: 0 })).toContain('--common-revision');
  expect(adviseOnSkipped({ kind: 'failback', common_revision: 7 })).toBeUndefined();
  expect(adviseOnSkipped({ kind: 'overwrite', common_revision: 0 })).toBeUndefined();
});

test("`rehearse --end` reports differently while the test's writes await the service", async () => {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const outputWith = async (needsService: boolean, pending?: string): Promise<unknown> => {
    const method = {
      plan: { rehearsal: true, standby_cluster_id: 'b', blockers: [], warnings: [] },
      needsService,
      carryOut: async () => ({ unsaved: 'no space' }),
      follow: async () => pending,
    } as unknown as UndoMethod;
    await undoPromotion(method, undefined, { yes: true });
    return write.mock.lastCall?.[0];
  };
  expect(await outputWith(true, 'stopped')).not.toEqual(await outputWith(false, 'stopped'));
  expect(await outputWith(true)).toEqual(await outputWith(false));
});

test('a key that a client has put again since it was examined is skipped, although its value is the same', () => {
  const actions = [7, 8].map(
    modRevision => ({ planned: { key: '/a' }, action: 'revert', modRevision }) as KeyAction,
  );
  skipOvertaken(actions, { examinedRevision: () => 7 });
  expect(actions.map(({ action }) => action)).toEqual(['revert', 'changed']);
});
