// What the clients in clients/ print, and what follows from it. Pure.

export const KINDS = ['go', 'json', 'kubernetes'] as const;
export type Kind = (typeof KINDS)[number];

export interface Observation {
  /** By the wall clock, which all hosts share. */
  readonly atMs: number;
  readonly type:
    | 'ready'
    /** A client's write was acknowledged. */
    | 'write'
    /** A client's watch delivered one of its writes. */
    | 'event'
    | 'lock lost'
    /** A JSON client stopped waiting for `request`, and closed its connection. */
    | 'gave up'
    /** A packet with `request` was on its way to a member. */
    | 'forwarded'
    /** `request` replaced a later value that had been acknowledged. */
    | 'overwrite'
    /** `request` was acknowledged by another cluster than the primary. */
    | 'other cluster';
  readonly kind?: Kind;
  readonly client?: string;
  readonly request?: string;
}

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export function ofType(
  observations: readonly Observation[],
  ...types: readonly Observation['type'][]
): Observation[] {
  return observations.filter(({ type }) => types.includes(type));
}

/** The times of each client's writes, and separately those of its events. */
export function progressOf(observations: readonly Observation[]): number[][] {
  const series = new Map<string, number[]>();
  for (const { client, type, atMs } of ofType(observations, 'write', 'event')) {
    const name = `${client} ${type}`;
    const times = series.get(name) ?? [];
    times.push(atMs);
    series.set(name, times);
  }
  return [...series.values()];
}

/** The longest time within the period for which a client had no acknowledged write, or no event. */
export function longestStallMs(
  observations: readonly Observation[],
  { fromMs, toMs }: Period,
): number {
  const gaps = progressOf(observations).flatMap(times => {
    const starts = [fromMs, ...times.filter(atMs => atMs > fromMs && atMs < toMs)];
    return starts.map((startMs, i) => (starts[i + 1] ?? toMs) - startMs);
  });
  return gaps.length === 0 ? toMs - fromMs : Math.max(...gaps);
}

/**
 * The requests that overwrote an acknowledged value, although they had not been sent to a member when
 * their client gave up. One that was on its way by then can arrive late on any path.
 */
export function lateOverwrites(
  observations: readonly Observation[],
  captured: readonly Observation[],
): string[] {
  const firstMs = (among: readonly Observation[], request: string): number | undefined =>
    among.find(each => each.request === request)?.atMs;
  const abandoned = ofType(observations, 'gave up');
  return ofType(observations, 'overwrite').flatMap(({ request = '' }) => {
    const forwardedMs = firstMs(captured, request) ?? Number.POSITIVE_INFINITY;
    return forwardedMs <= (firstMs(abandoned, request) ?? 0) ? [] : [request];
  });
}
