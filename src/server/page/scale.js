/** Pure functions for chart axes and point lookup. */

/**
 * Returns axis ticks from 0 to at least `max`. The step is 1, 2 or 5 times a power of ten times one
 * of `units`, which must be ascending (1, 60, 3600 for seconds).
 * @param {number} max
 * @param {readonly number[]} [units]
 * @returns {number[]}
 */
export function ticks(max, units = [1]) {
  if (!(max > 0)) return [0, 1];
  const rough = max / 4;
  const unit = units.findLast(each => each <= rough) ?? 1;
  const power = 10 ** Math.floor(Math.log10(rough / unit));
  const factor = [1, 2, 5, 10].find(each => each * power * unit >= rough * (1 - 1e-9)) ?? 10;
  const decimal = factor * power * unit;
  // Steps of 50 s would give the labels 1.7 min and 2.5 min.
  const step = units.find(each => each > unit && each > decimal && each < 2 * decimal) ?? decimal;
  const steps = Math.max(1, Math.ceil(max / step - 1e-9));
  return Array.from({ length: steps + 1 }, (_, i) => i * step);
}

/** The time spans that a chart can show, each with the distance between its labels, in seconds. */
const WINDOWS = [
  { span: 300, step: 60 },
  { span: 900, step: 300 },
  { span: 1_800, step: 600 },
  { span: 3_600, step: 900 },
];

/**
 * Returns the smallest window that fits the data. In a one-hour window, the first minute would be
 * only a sliver.
 * @param {number} seconds since the first point
 */
export function windowFor(seconds) {
  return WINDOWS.find(({ span }) => seconds <= span) ?? { span: 3_600, step: 900 };
}

/**
 * Splits points into runs wherever two of them are more than `gap` apart, so that no line is drawn
 * across missing data.
 * @template {{ at: number }} T
 * @param {readonly T[]} points
 * @param {number} gap
 * @param {(point: T) => unknown} kindOf a new run also starts where this changes
 * @returns {T[][]}
 */
export function runs(points, gap, kindOf = () => undefined) {
  /** @type {T[][]} */
  const found = [];
  for (const point of points) {
    const last = found.at(-1)?.at(-1);
    if (last === undefined || point.at - last.at > gap || kindOf(point) !== kindOf(last))
      found.push([]);
    found.at(-1)?.push(point);
  }
  return found;
}

/**
 * Finds the point nearest to a time by binary search. Returns undefined if there are no points.
 * @template {{ at: number }} T
 * @param {readonly T[]} points
 * @param {number} at
 * @returns {T | undefined}
 */
export function nearest(points, at) {
  let low = 0;
  let high = points.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((points[middle]?.at ?? 0) < at) low = middle + 1;
    else high = middle;
  }
  const [before, after] = [points[low - 1], points[low]];
  if (before === undefined || after === undefined) return before ?? after;
  return at - before.at < after.at - at ? before : after;
}
