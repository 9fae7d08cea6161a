import { monitorEventLoopDelay } from 'node:perf_hooks';
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client';
import { METRICS, type MetricName, type MetricScope } from './metric-names.ts';

type NameOf<Kind> = {
  [Name in MetricName]: (typeof METRICS)[Name]['kind'] extends Kind ? Name : never;
}[MetricName];

/** Bucket boundaries of all histograms, in seconds. */
const BUCKET_SECONDS = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** Each sample wakes the process. A stall matters only if it lasts for seconds. */
const STALL_SAMPLE_MS = 100;

export type CounterName = NameOf<'counter'>;

type Labels = Readonly<Record<string, string>>;

/**
 * The process's Prometheus metrics, behind an interface that hides the client library. Values that
 * other components maintain are read at scrape time, by callbacks registered with `collect`.
 */
export class Metrics {
  readonly #registry = new Registry();
  readonly #metrics = new Map<string, Counter | Gauge | Histogram>();
  readonly #collectors: (() => void)[] = [];
  readonly #eventLoopDelay = monitorEventLoopDelay({ resolution: STALL_SAMPLE_MS });

  /**
   * @param configuration the --source and --mode in use. Metrics that do not apply to it can be set
   *   but are not exported; undefined exports all.
   * @param pair the label of every metric; undefined for an installation without a name
   */
  constructor(configuration?: MetricScope, pair?: string) {
    if (pair !== undefined) this.#registry.setDefaultLabels({ pair });
    for (const [name, { kind, help, labels, appliesTo }] of Object.entries(METRICS)) {
      const applies = configuration === undefined || appliesTo.includes(configuration);
      const common = { name, help, labelNames: labels, registers: applies ? [this.#registry] : [] };
      if (kind === 'counter') this.#metrics.set(name, new Counter(common));
      else if (kind === 'gauge') this.#metrics.set(name, new Gauge(common));
      else this.#metrics.set(name, new Histogram({ ...common, buckets: BUCKET_SECONDS }));
    }
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: 1_000 });
    if (configuration !== 'gateway') this.#eventLoopDelay.enable();
  }

  add(name: NameOf<'counter'>, amount = 1, labels: Labels = {}): void {
    (this.#metrics.get(name) as Counter).inc(labels, amount);
  }

  /** @param value undefined removes the series, until it is set again */
  set(name: NameOf<'gauge'>, value: number | undefined, labels: Labels = {}): void {
    const gauge = this.#metrics.get(name) as Gauge;
    if (value === undefined) gauge.remove(labels);
    else gauge.set(labels, value);
  }

  /** Replaces all series of a gauge. Series whose labels are not in `values` are removed. */
  replace(name: NameOf<'gauge'>, values: readonly (readonly [Labels, number])[]): void {
    const gauge = this.#metrics.get(name) as Gauge;
    gauge.reset();
    for (const [labels, value] of values) gauge.set(labels, value);
  }

  /**
   * Sets a counter to a running total that another component maintains. The total must never
   * decrease.
   */
  setTotal(name: NameOf<'counter'>, value: number): void {
    const counter = this.#metrics.get(name) as Counter;
    counter.reset();
    counter.inc(value);
  }

  observe(name: NameOf<'histogram'>, value: number): void {
    (this.#metrics.get(name) as Histogram).observe(value);
  }

  /** Registers a callback that runs before each scrape. */
  collect(collector: () => void): void {
    this.#collectors.push(collector);
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** Runs the collectors and renders all metrics in the Prometheus text format. */
  async text(): Promise<string> {
    const { max } = this.#eventLoopDelay;
    this.set('etcd_syncer_event_loop_stall_seconds', stallSeconds(max));
    const p999 = this.#eventLoopDelay.percentile(99.9);
    this.set('etcd_syncer_event_loop_stall_p999_seconds', stallSeconds(p999));
    this.#eventLoopDelay.reset();
    for (const collector of this.#collectors) collector();
    return await this.#registry.metrics();
  }

  close(): void {
    this.#eventLoopDelay.disable();
    this.#registry.clear();
  }
}

/** A sample is the time between two timers, which includes their interval. */
function stallSeconds(sampleNs: number): number {
  return Math.max(0, sampleNs / 1e6 - STALL_SAMPLE_MS) / 1_000;
}
