/** Makes the wall clock jump in a process that was started with `clockEnv`. */
export const CLOCK_SIGNAL = 'SIGWINCH';

/** The process prints this after each jump. */
export const CLOCK_JUMPED = 'the clock has jumped to ';

const HOUR_MS = 3_600_000;
/** Offsets from the real time, used in turn. */
const JUMPS_MS = [HOUR_MS, -24 * HOUR_MS];

/*
 * Patches Date, which is JavaScript's only view of the wall clock. Native code such as TLS still
 * sees the real time. Timers and performance.now() use the monotonic clock, which does not jump
 * when a host's clock is set either.
 */
const PRELOAD = `
const Real = Date;
let jumped = 0;
let offsetMs = 0;
const jumps = ${JSON.stringify(JUMPS_MS)};
globalThis.Date = class Date extends Real {
  constructor(...args) {
    if (args.length === 0) super(Real.now() + offsetMs);
    else super(...args);
  }
  static now() {
    return Real.now() + offsetMs;
  }
};
process.on('${CLOCK_SIGNAL}', () => {
  offsetMs = jumps[jumped % jumps.length];
  jumped += 1;
  process.stderr.write('${CLOCK_JUMPED}' + new Date().toISOString() + '\\n');
});
`;

export const clockEnv: Readonly<Record<string, string>> = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PRELOAD)}`,
};
