export interface BackoffLimits {
  readonly firstMs: number;
  readonly maxMs: number;
}

/**
 * Returns the delay after this many consecutive failures: none before the first, then `firstMs`,
 * doubling up to `maxMs`.
 */
export function backoffMs(failures: number, { firstMs, maxMs }: BackoffLimits): number {
  // The power overflows after 1,024 failures, and 0 * Infinity is NaN.
  if (failures <= 0 || firstMs === 0) return 0;
  return Math.min(firstMs * 2 ** (failures - 1), maxMs);
}
