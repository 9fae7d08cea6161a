import { median } from './measure.ts';
import type { Figures, Sample, Scenario } from './types.ts';

/** The median, minimum and maximum of one figure across rounds. */
export interface Summary {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export type Summaries = Readonly<Record<string, Readonly<Record<string, Summary>>>>;

type Row = Pick<Sample, 'variant' | 'figures'>;

/** Summarises the samples by variant and figure. */
export function summarise(samples: readonly Row[]): Summaries {
  const variants = [...new Set(samples.map(({ variant }) => variant))];
  return Object.fromEntries(
    variants.map(variant => {
      const own = samples.filter(sample => sample.variant === variant);
      const names = [...new Set(own.flatMap(({ figures }) => Object.keys(figures)))];
      return [variant, Object.fromEntries(names.map(name => [name, summary(own, name)]))];
    }),
  );
}

/**
 * Divides each variant's figures by its baselines', round by round, because background load affects
 * consecutive runs alike. A row is named `VARIANT / BASELINE`. Figures that either side lacks are
 * skipped.
 */
export function pairedRatios(samples: readonly Sample[], compared: readonly string[]): Summaries {
  const rows = samples.flatMap(({ variant, baselines, round, figures }) =>
    samples
      .filter(other => other.round === round && baselines.includes(other.variant))
      .map(other => ({
        variant: `${variant} / ${other.variant}`,
        figures: finite(
          compared.map(name => [name, Number(figures[name]) / Number(other.figures[name])]),
        ),
      })),
  );
  return summarise(rows.filter(({ figures }) => Object.keys(figures).length > 0));
}

/** The figures that have a value. */
export function finite(figures: readonly (readonly [string, number])[]): Figures {
  return Object.fromEntries(figures.filter(([, value]) => Number.isFinite(value)));
}

/** Formats one run on one line. */
export function line({ variant, round, figures }: Sample): string {
  const cells = Object.entries(figures).map(([name, value]) => `${name}=${formatNumber(value)}`);
  return `round ${round}: ${variant}: ${cells.join(' ')}`;
}

/** Formats a table of the variants, and one of their ratios. */
export function tables({ name, what, compared }: Scenario, samples: readonly Sample[]): string {
  const figures = table('', summarise(samples));
  const ratios = table('ratio', pairedRatios(samples, compared));
  return `\n${name}: ${what}\n${figures}${ratios}`;
}

/** Each cell is `median (min-max)`. */
function table(title: string, summaries: Summaries): string {
  const rows = Object.entries(summaries);
  if (rows.length === 0) return '';
  const columns = [...new Set(rows.flatMap(([, row]) => Object.keys(row)))];
  const cells = [
    [title, ...columns],
    ...rows.map(([variant, row]) => [variant, ...columns.map(column => cell(row[column]))]),
  ];
  const widths = ['', ...columns].map((_, i) => Math.max(...cells.map(row => row[i]?.length ?? 0)));
  const lines = cells.map(row =>
    row
      .map((text, i) => text.padEnd(widths[i] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  return `${lines.join('\n')}\n\n`;
}

function summary(samples: readonly Row[], name: string): Summary {
  const values = samples.flatMap(({ figures }) => figures[name] ?? []);
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) };
}

function cell(value: Summary | undefined): string {
  if (value === undefined) return '-';
  const text = formatNumber(value.median);
  return value.min === value.max
    ? text
    : `${text} (${formatNumber(value.min)}-${formatNumber(value.max)})`;
}

function formatNumber(value: number): string {
  if (Math.abs(value) >= 100) return String(Math.round(value));
  return value.toFixed(Math.abs(value) >= 10 ? 1 : 2);
}
