import { expect, test } from 'vitest';
import { describeOldSource } from '../../../src/server/status/old-source-status.ts';

test('saved changes are not presented as lost if the last common revision is unknown', () => {
  const saved = { file: 'changes.jsonl', revision: 9, changes: 2, expired: 0, gaps: [] };
  const textFor = (common_revision: number) =>
    describeOldSource({ state: 'fenced', saved: { ...saved, common_revision } });
  expect(textFor(7)).toBe('refuses writes; 2 changes after revision 7 saved in changes.jsonl');
  expect(textFor(0)).toContain('2 changes (replicated ones too');
});
