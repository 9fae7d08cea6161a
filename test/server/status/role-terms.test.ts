import { expect, test } from 'vitest';
import { inRoles } from '../../../src/server/status/text/role-terms.ts';

const MESSAGE = "The destination has the source's keys, but a source member is down.";

test.each([
  ['primary', "The standby has the primary's keys, but a primary member is down."],
  ['old primary', "The new primary has the old primary's keys, but an old primary member is down."],
  ['unknown', MESSAGE],
] as const)('names the clusters while the source is %s', (role, expected) => {
  expect(inRoles(MESSAGE, { role })).toBe(expected);
});

test.each([
  'Run `etcdctl get "the source"`.',
  'another client changed "the \\"source\\" of the source"',
  'Check the source-endpoints option, --source=watch and /data/old-source/changes.jsonl.',
  'Use the watch source, or give the source user a role.',
])('leaves commands, keys, options and kinds of source alone: %s', text => {
  expect(inRoles(text, { role: 'primary' })).toBe(text);
});
