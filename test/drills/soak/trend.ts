import { median } from '../findings.ts';

export interface Trend {
  /** The medians of the first and the last third of the series. */
  readonly first: number;
  readonly last: number;
  readonly isRising: boolean;
}

/**
 * A series rises if both its median and its floor grow by more than `tolerance` from the first third
 * to the last. A leak lifts both. The median of a saw-tooth depends on where the thirds cut its
 * teeth, but its floor stays level as long as each third contains a drop.
 */
export function trendOf(series: readonly number[], tolerance: number): Trend {
  const third = Math.floor(series.length / 3);
  if (third === 0) throw new Error(`a trend needs three samples, but there are ${series.length}`);
  const [first, last] = [series.slice(0, third), series.slice(-third)];
  const growth = Math.min(median(last) - median(first), Math.min(...last) - Math.min(...first));
  return { first: median(first), last: median(last), isRising: growth > tolerance };
}

/** The highest level that two consecutive samples have both reached. */
export function sustainedPeak(series: readonly number[]): number {
  return Math.max(...series.map((value, i) => Math.min(value, series[i - 1] ?? 0)));
}
