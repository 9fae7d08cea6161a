import { expect, test } from 'vitest';
import { commandIn, commandInAnyMode, modeOf } from '../../src/cli/modes.ts';

test.each([
  ['replica', 'lift', /^lift needs --mode=mirror: .* already has the primary's revisions$/],
  ['replica', 'check --repair', /^check --repair needs --mode=mirror: .* empty data directory$/],
  ['mirror', 'adopt', /^adopt needs --mode=replica$/],
] as const)('%s mode refuses %s, and names the mode that offers it', (mode, name, text) => {
  expect(() => commandIn({ mode }, name)).toThrow(
    expect.objectContaining({ code: 'CONFIG_INVALID', message: expect.stringMatching(text) }),
  );
});

test('a command that needs no --mode finds the mode that offers it', () => {
  expect(commandInAnyMode('release')).toBe(modeOf({ mode: 'replica' }).commands.release);
});
