import { clip, hang, type Terminal, wrapHard } from './text-layout.ts';

/* Shortens the parts of a text, the least important first, until it fits one screen. Pure. */

/** Leaves one row of an 80 by 24 terminal for the prompt. */
const ROWS = 23;
const COLUMNS = 80;
const LEFT_OUT = 'Some details did not fit. Add --verbose to see them.';

/** The order in which the parts get room. Those of the first rank are always shown. */
const RANKS = [
  'always',
  'next step',
  'essential',
  'spacing',
  'explanation',
  'background',
  'rest',
] as const;
export type Rank = (typeof RANKS)[number];

/** The forms in which one part can be shown, from the shortest to the complete one. */
export type Part = readonly (readonly [Rank, lines: readonly string[]])[];

export const BLANK: Part = [['spacing', ['']]];

/** @param last stays at the bottom, next to the prompt */
export function fitScreen(parts: readonly Part[], last: Part, terminal: Terminal): string {
  const { columns = COLUMNS, reservedRows = 0 } = terminal;
  // A narrower terminal has to scroll, or it would lose most of the text.
  const rows = Math.floor((ROWS * COLUMNS) / Math.min(columns, COLUMNS)) - reservedRows;
  const end = last.length > 0 ? [BLANK, last] : [];
  const whole = [...parts, ...end].flatMap(part => part.at(-1)?.[1] ?? []);
  if (whole.length <= rows) return whole.join('\n');
  const all: readonly Part[] = [...parts, [['always', wrapHard(LEFT_OUT, 0, terminal)]], ...end];
  let shown = all.map((): readonly string[] => []);
  for (const rank of RANKS)
    for (const [at, part] of all.entries())
      for (const [, lines] of part.filter(([each]) => each === rank)) {
        const longer = shown.with(at, lines);
        if (rank === 'always' || longer.flat().length <= rows) shown = longer;
      }
  return shown.flat().join('\n');
}

/**
 * Returns a text after a label that is `indent` columns wide.
 *
 * @param ranks the rank of its first row, of its second, and so on. Further rows come last.
 */
export function labelled(
  label: string,
  indent: number,
  text: string,
  ranks: readonly Rank[],
  terminal: Terminal,
): Part {
  return [
    ...ranks.map((rank, at) => [rank, clip(text, at + 1, indent, terminal)] as const),
    ['rest', wrapHard(text, indent, terminal)] as const,
  ].map(([rank, lines]) => [rank, hang(label, indent, lines)]);
}

/** Advice is shown whole or not at all, because its last sentence may qualify its command. */
export function nextStepPart(action: string, terminal: Terminal, background = ''): Part {
  const format = (text: string) => hang('', 2, wrapHard(`What to do: ${text}`, 2, terminal));
  return [
    ['always', format('Add --verbose to see the advice, which is too long for this screen.')],
    ['next step', format(action)],
    ['background', format(`${action} ${background}`)],
  ];
}
