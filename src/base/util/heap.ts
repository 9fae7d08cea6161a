import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/**
 * The objects that Node.js and gRPC allocate per call live long enough to reach old space, which
 * therefore fills with garbage. By default V8 lets it grow to four times the live data. 200% growth,
 * or three times, costs no measurable CPU; a limit of two times costs 10% more.
 */
const OLD_SPACE_GROWTH_PERCENT = 200;
/**
 * V8 would let the young generation grow much larger. That is no faster, and dead buffers wait longer
 * to be freed.
 */
const MAX_NEW_SPACE_BYTES = 16 * 1024 * 1024;

/** Limits the growth of V8's heap, for a process that replicates. */
export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${OLD_SPACE_GROWTH_PERCENT}`);
  limitNewSpace();
}

/**
 * For a process that allocates little, but holds many sockets. V8 would take their survival as a
 * reason to grow, and keep those of past connections for long.
 */
export function keepHeapSmall(): void {
  setFlagsFromString('--heap-growing-percent=30');
  setFlagsFromString('--semi-space-growth-factor=1');
}

/**
 * V8 reads --max-semi-space-size only at startup, but the growth factor at each collection. It
 * shrinks the space when idle, so growth must be allowed again then.
 */
function limitNewSpace(): void {
  let mayGrow = true;
  new PerformanceObserver(() => {
    const newSpace = getHeapSpaceStatistics().find(space => space.space_name === 'new_space');
    const isBelowLimit = (newSpace?.space_size ?? 0) < MAX_NEW_SPACE_BYTES;
    if (isBelowLimit === mayGrow) return;
    mayGrow = isBelowLimit;
    setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
  }).observe({ type: 'gc' });
}
