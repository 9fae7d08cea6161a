import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findProgram } from '../kit/find-program.ts';
import { runCommand } from '../kit/run-command.ts';
import { series } from './alert-cases.ts';
import { ALERTS, readYaml } from './files.ts';

export const PROMTOOL = findProgram('PROMTOOL_BIN', ['promtool']) ?? 'promtool';

const [file] = readYaml(ALERTS) as [
  { readonly groups: readonly { readonly rules: readonly { alert: string; expr: string }[] }[] },
];
const RULES = file.groups.flatMap(group => group.rules);

/** The values of a /metrics response, keyed by the series as written there. */
export type Scrape = ReadonlyMap<string, number>;

export function parseScrape(text: string): Scrape {
  const samples = [...text.matchAll(/^(\w+(?:\{.*\})?) (\S+)$/gm)];
  return new Map(samples.map(([, name = '', value]) => [name, Number(value)]));
}

/**
 * Evaluates every alert's expression, without its `for`, on two scrapes that are taken to be a minute apart. Rejects
 * with promtool's report unless exactly the alerts in `firing` match; those in `either` may or may not.
 */
export async function expectAlerts(
  scrapes: readonly [Scrape, Scrape],
  firing: readonly string[],
  either: readonly string[],
): Promise<void> {
  const queries = RULES.filter(({ alert }) => !either.includes(alert)).map(({ alert, expr }) => ({
    expr: `# ${alert}\n(count(${expr}) > bool 0) or vector(0)`,
    eval_time: '1m',
    exp_samples: [{ labels: '{}', value: Number(firing.includes(alert)) }],
  }));
  const tests = [{ interval: '1m', input_series: seriesOf(scrapes), promql_expr_test: queries }];
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-rules-'));
  try {
    // JSON is YAML.
    writeFileSync(join(dir, 'tests.yaml'), JSON.stringify({ tests }));
    await runCommand(PROMTOOL, ['test', 'rules', join(dir, 'tests.yaml')]);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function seriesOf([first, second]: readonly [Scrape, Scrape]): readonly object[] {
  // promtool's clock is at 60 s for the second scrape.
  const shift = 60 - Math.floor(Date.now() / 1_000);
  const own = [...second].filter(([name]) => name.startsWith('etcd_syncer_'));
  return [
    { series: series('up'), values: '1 1' },
    ...own.map(([name, value]) => {
      const [, metric = '', labels] = /^(\w+)(?:\{(.*)\})?$/.exec(name) ?? [];
      const shifted = (each: number): string =>
        (metric.endsWith('_timestamp_seconds') ? each + shift : each).toFixed(3);
      const before = first.get(name);
      const values = `${before === undefined ? '_' : shifted(before)} ${shifted(value)}`;
      return { series: series(metric, labels), values };
    }),
  ];
}
