import { expect, test } from 'vitest';
import { drawLine, drawPage, type Screen } from '../../src/cli/terminal/screen.ts';

function screenOf(size: Pick<Screen, 'columns' | 'rows'>): Screen & { text: string } {
  return {
    ...size,
    text: '',
    write(text: string) {
      this.text += text;
    },
  };
}

test('truncates a progress bar to the terminal width', () => {
  const screen = screenOf({ columns: 10 });
  drawLine(screen, '[####----] comparing 12 of 40');
  expect(screen.text).toBe('\r[####----\u001b[K');
});

test('truncates a page to the terminal height and width, so that no line wraps', () => {
  const screen = screenOf({ columns: 12, rows: 3 });
  drawPage(screen, 'phase  replicating\nlag    0\nerror  x');
  expect(screen.text).toBe('\u001b[Hphase  repl\u001b[K\nlag    0\u001b[K\n\u001b[J');
});

test.each([{}, { columns: 0, rows: 0 }])(
  'truncates nothing when the terminal size is unknown: %j',
  size => {
    const screen = screenOf(size);
    drawPage(screen, 'a\nb');
    expect(screen.text).toBe('\u001b[Ha\u001b[K\nb\u001b[K\n\u001b[J');
  },
);
