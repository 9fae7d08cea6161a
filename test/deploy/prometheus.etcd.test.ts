// @module-tag nightly
// @module-tag foreign-program
// @module-tag prometheus

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { METRICS } from '../../src/base/metric-names.ts';
import { availableReleases } from '../kit/binaries.ts';
import { findProgram } from '../kit/find-program.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { ALERTS, expandVariables, ROOT, readDashboard } from './files.ts';

const PROMETHEUS = findProgram('PROMETHEUS_BIN', ['prometheus']) ?? 'prometheus';
const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

const expressions = readDashboard().panels.flatMap(({ title, targets }) =>
  targets.map(({ expr }) => ({ title, expr: expandVariables(expr) })),
);
/**
 * Panels that stay empty here, because the test has no snapshot in progress, errors, other
 * instances or TLS.
 */
const EMPTY_PANELS = ['Bootstrap', 'Errors by code', 'Instances', 'Certificate expiry'];
/** Metrics that the pair of this test does not export. */
const UNEXPORTED_METRICS = Object.entries(METRICS).flatMap(([name, { appliesTo }]) =>
  appliesTo.includes('raft') ? [] : [name],
);
/** Queries that return data only when the process is down or the source is silent. */
const OUTAGE_QUERY = /^(up|etcd_syncer_source_silent_seconds)\{.*\} (== 0|> 60)/;
/** The test's pair has no archive. */
const ARCHIVE_QUERY = /etcd_syncer_archive_/;

/** A Prometheus server that scrapes one address and evaluates the alerts every second. */
class Prometheus implements AsyncDisposable {
  readonly #dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-prometheus-'));
  readonly #child;
  readonly #url: string;

  constructor(target: string, port: number) {
    const config = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: [join(ROOT, ALERTS)],
      scrape_configs: [{ job_name: 'etcd-syncer', static_configs: [{ targets: [target] }] }],
    };
    // JSON is YAML.
    writeFileSync(join(this.#dir, 'prometheus.yml'), JSON.stringify(config));
    this.#url = `http://127.0.0.1:${port}`;
    const args = [
      `--config.file=${join(this.#dir, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(this.#dir, 'data')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ];
    this.#child = spawn(PROMETHEUS, args, { stdio: 'ignore' });
  }

  async #get(path: string): Promise<unknown> {
    const response = await fetch(`${this.#url}/api/v1/${path}`);
    const answer = (await response.json()) as { data: unknown; error?: string };
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.data;
  }

  /** Returns the number of series in the result. */
  async query(expr: string): Promise<number> {
    const data = await this.#get(`query?query=${encodeURIComponent(expr)}`);
    return (data as { result: readonly unknown[] }).result.length;
  }

  async rules(): Promise<
    readonly { readonly name: string; readonly health: string; readonly state: string }[]
  > {
    const data = await this.#get('rules');
    const { groups } = data as { groups: readonly { rules: never[] }[] };
    return groups.flatMap(({ rules }) => rules);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exited;
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

test('a real Prometheus returns data for every dashboard query and fires no alert', async () => {
  const syncerArgs = ['--check-interval=2s', '--history-retention=1h'];
  await using pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  const { source, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await using prometheus = new Prometheus(syncer.httpAddress, await freePort());
  await using load = new Load({
    endpoints: source.endpoints,
    seed: 1,
    workers: 2,
    pauseMs: PAUSE_MS,
  });
  try {
    for (const { title, expr } of expressions) {
      const usesUnexported = UNEXPORTED_METRICS.some(name => expr.includes(name));
      if (
        EMPTY_PANELS.includes(title) ||
        OUTAGE_QUERY.test(expr) ||
        ARCHIVE_QUERY.test(expr) ||
        usesUnexported
      )
        await prometheus.query(expr);
      else await until(async () => (await prometheus.query(expr)) > 0, `${title}: ${expr}`);
    }
    await until(
      async () => (await prometheus.rules()).every(({ health }) => health === 'ok'),
      'every alert to be evaluated without an error',
    );
    const rules = await prometheus.rules();
    expect(rules.length).toBeGreaterThan(20);
    expect(rules.filter(({ state }) => state === 'firing')).toEqual([]);
  } finally {
    await load.stop();
  }
}, 180_000);
