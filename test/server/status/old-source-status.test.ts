import { expect, test } from 'vitest';
import { describeOldSource } from '../../../src/status/old-source-status.ts';

test('saved changes are not presented as lost if the last common revision is unknown', () => {
  const saved = { file: 'changes.jsonl', revision: 9, changes: 2, expired: 0, gaps: [] };
  const textFor = (common_revision: number) =>
    describeOldSource({ state: 'fenced', saved: { ...saved, common_revision } });
  expect(textFor(7)).toBe('refuses writes; 2 changes after revision 7 saved in changes.jsonl');
  expect(textFor(0)).toContain('2 changes (replicated ones too');
});

test('a count of saved changes says if later revisions have not been read yet', () => {
  const saved = { file: '', common_revision: 7, revision: 7, changes: 0, expired: 0, gaps: [] };
  const textAt = (revision: number) => describeOldSource({ state: 'writable', revision, saved });
  expect(textAt(9)).toContain('0 changes after revision 7 saved; still reading revisions 8 to 9');
  expect(textAt(7)).not.toContain('still reading');
});
