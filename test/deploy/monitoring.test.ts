import { describe, expect, test } from 'vitest';
import { ERROR_CODES } from '../../src/base/errors/error-codes.ts';
import { METRICS } from '../../src/base/metric-names.ts';
import { PHASES } from '../../src/status/phase.ts';
import { ALERTS, readDashboard, readText, readYaml } from './files.ts';
import { parsePromql, type Selector } from './promql.ts';

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

const [file] = readYaml(ALERTS) as [
  { readonly groups: readonly { readonly name: string; readonly rules: readonly Rule[] }[] },
];
const rules = file.groups.flatMap(group => group.rules.map(rule => ({ ...rule, job: group.name })));
const dashboard = readDashboard();
const runbook = readText('docs/runbooks.md');

/** Metrics that Prometheus or prom-client provides. */
const EXTERNAL_METRICS = new Set([
  'up',
  'ALERTS',
  'process_start_time_seconds',
  'process_cpu_seconds_total',
  'process_resident_memory_bytes',
  'nodejs_heap_size_used_bytes',
]);
/** Labels that the scrape adds, and `pair`, which any metric can have. */
const SCRAPED = ['namespace', 'job', 'instance', 'pod', 'pair'];
/** Allowed values of the labels that have a fixed set. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  phase: PHASES,
  code: Object.keys(ERROR_CODES),
  outcome: ['applied', 'refused', 'none', 'ambiguous'],
  stream: ['msgapp', 'message'],
};

function describeMetric(name: string): { readonly labels: readonly string[] } | undefined {
  const own = METRICS[name as keyof typeof METRICS] ?? undefined;
  if (own !== undefined) return own;
  const base = /^(.+)_(bucket|sum|count)$/.exec(name)?.[1] as keyof typeof METRICS | undefined;
  if (base === undefined || METRICS[base]?.kind !== 'histogram') return undefined;
  return { labels: ['le'] };
}

function expectKnown({ metric, matchers }: Selector): void {
  if (EXTERNAL_METRICS.has(metric)) return;
  const described = describeMetric(metric);
  expect(described, `${metric} is in src/base/metric-names.ts`).toBeDefined();
  for (const { label, op, value } of matchers) {
    expect([...SCRAPED, ...(described?.labels ?? [])], metric).toContain(label);
    const allowed = VALUES[label];
    if (allowed === undefined) continue;
    for (const one of op === '=~' ? value.split('|') : [value]) {
      expect(allowed, `${metric}{${label}}`).toContain(one);
    }
  }
}

function expectValidQuery(source: string): void {
  const { selectors, labels } = parsePromql(source);
  expect(selectors.length).toBeGreaterThan(0);
  for (const selector of selectors) expectKnown(selector);
  const known = selectors.flatMap(({ metric }) => describeMetric(metric)?.labels ?? []);
  for (const label of labels) expect([...SCRAPED, ...known], source).toContain(label);
}

describe('alert rules', () => {
  test.each(rules.map(rule => [rule.alert, rule] as const))(
    '%s uses only existing metrics',
    (_, rule) => {
      expectValidQuery(rule.expr);
      expect(['critical', 'warning', 'info']).toContain(rule.labels.severity);
      // Metrics of other jobs must not fire the alert.
      for (const { metric, matchers } of parsePromql(rule.expr).selectors) {
        expect(matchers, metric).toContainEqual({ label: 'job', op: '=', value: rule.job });
      }
    },
  );

  test('each names its pair, and never matches or aggregates across pairs', () => {
    for (const { alert, expr, annotations } of rules) {
      expect(annotations.summary, alert).toContain('{{ or $labels.pair $labels.job }}: ');
      // These two have to work with `up`, which may lack the label.
      if (alert.endsWith('Down')) continue;
      expect(expr, alert).not.toMatch(/\b(on|by) \((?!namespace, job, pair)/);
    }
  });

  test('names are unique for each job', () => {
    expect(new Set(rules.map(({ job, alert }) => `${job} ${alert}`)).size).toBe(rules.length);
  });

  test('each has a section in docs/runbooks.md with its meaning, diagnosis and remedy', () => {
    const sections = new Map(
      runbook.split(/^## /m).map(section => [section.split('\n', 1)[0] ?? '', section] as const),
    );
    for (const { alert, annotations } of rules) {
      expect(annotations.runbook).toBe(`docs/runbooks.md#${alert.toLowerCase()}`);
      for (const part of ['- Meaning: ', '- Diagnosis: ', '- Action: ']) {
        expect(sections.get(alert), alert).toContain(part);
      }
    }
    expect([...sections.keys()].filter(name => name.startsWith('EtcdSyncer'))).toHaveLength(
      new Set(rules.map(({ alert }) => alert)).size,
    );
  });

  test('every error code in the runbooks is in the catalogue', () => {
    const named = [...runbook.matchAll(/`(?:explain )?([A-Z]+_[A-Z_]+)`/g)].map(match => match[1]);
    expect(named.length).toBeGreaterThan(10);
    for (const code of named) expect(Object.keys(ERROR_CODES)).toContain(code);
  });
});

describe('dashboard', () => {
  const targets = dashboard.panels.flatMap(({ title, targets }) =>
    targets.map(target => [`${title}: ${target.legendFormat}`, target.expr] as const),
  );

  test.each(targets)('%s', (_, expr) => expectValidQuery(expr));

  test('every panel below the table shows only the selected pair', () => {
    for (const { expr } of dashboard.panels.slice(1).flatMap(({ targets }) => targets))
      for (const { matchers } of parsePromql(expr).selectors)
        expect(
          matchers.map(({ label }) => label),
          expr,
        ).toEqual(expect.arrayContaining(['namespace', 'job', 'pair']));
  });

  test('a legend tells the instances apart, unless its query combines them', () => {
    for (const { expr, legendFormat } of dashboard.panels.slice(1).flatMap(each => each.targets))
      if (!/^(sum|min|max|histogram_quantile)\b/.test(expr))
        expect(legendFormat, expr).toContain('{{instance}}');
  });

  test('panels do not overlap', () => {
    const taken = new Set<string>();
    for (const { title, gridPos } of dashboard.panels) {
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x += 1) {
        expect(x, title).toBeLessThan(24);
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y += 1) {
          expect(taken.has(`${x},${y}`), title).toBe(false);
          taken.add(`${x},${y}`);
        }
      }
    }
  });
});

describe('the PromQL parser', () => {
  test.each([
    ['rate(etcd_syncer_x[5m]', 'wants'],
    ['etcd_syncer_x{code="A"', 'wants'],
    ['etcd_syncer_x > > 1', 'an operand'],
    ['etcd_syncer_x 5', 'an operator'],
    ['sum by code (etcd_syncer_x)', 'wants ('],
    ['etcd_syncer_x{code~"A"}', 'unknown'],
  ])('rejects %s', (source, reason) => {
    expect(() => parsePromql(source)).toThrow(reason);
  });

  test('finds metrics, matchers and groups', () => {
    expect(
      parsePromql('sum by (code) (rate(a{code=~"X|Y",job="j"}[5m])) / on (job) b offset 1h'),
    ).toEqual({
      selectors: [
        {
          metric: 'a',
          matchers: [
            { label: 'code', op: '=~', value: 'X|Y' },
            { label: 'job', op: '=', value: 'j' },
          ],
        },
        { metric: 'b', matchers: [] },
      ],
      labels: ['code', 'job'],
    });
  });
});
