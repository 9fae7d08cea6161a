import { expect, test } from 'vitest';
import { requireUnpromoted } from '../../src/cli/promote/undo-replica.ts';
import { recorded } from '../server/status/recorded-states.ts';

test.each(['rehearsing', 'promoted'] as const)(
  'an undo that found nothing fails if the service is then %s',
  state => {
    expect(() => requireUnpromoted(recorded('replica', state).status)).toThrow(
      'nothing was undone',
    );
  },
);

test.each(['healthy', 'source-down'] as const)('a repeated undo accepts the state %s', state => {
  const { status } = recorded('replica', state);
  expect(requireUnpromoted(status)).toBe(status);
});
