// @module-tag ci
// @module-tag promtool

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CONDITION_NAMES } from '../../src/server/status/status.ts';
import { ALERT_CASES, HEALTHY, QUIET, rehearsingFor, type Series, series } from './alert-cases.ts';
import { ALERTS, expandVariables, ROOT, readDashboard, readYaml } from './files.ts';
import { PROMTOOL } from './scrape-alerts.ts';

const RULES = join(ROOT, ALERTS);
const HOURS = 2;

interface Rule {
  readonly alert: string;
  readonly annotations: Readonly<Record<string, string>>;
}

const [file] = readYaml(ALERTS) as [
  { readonly groups: readonly { readonly rules: readonly Rule[] }[] },
];
const rules = file.groups.flatMap(group => group.rules);

/** The result of a query. */
type Samples = readonly { readonly labels: string; readonly value: number }[];

/** Builds a promtool unit test that expects these query results after `hours`. */
function unitTest(
  name: string,
  change: Series,
  queries: Readonly<Record<string, Samples>>,
  hours = HOURS,
  base = HEALTHY,
): unknown {
  return {
    name,
    interval: '1m',
    input_series: Object.entries({ ...base, ...change }).map(([series, values]) => ({
      series,
      // Extend the series to one hour past the evaluation time.
      values: values.replace(/x180$/, `x${(hours + 1) * 60}`),
    })),
    promql_expr_test: Object.entries(queries).map(([expr, samples]) => ({
      expr,
      eval_time: `${hours * 60}m`,
      exp_samples: samples,
    })),
  };
}

/** Builds a test that expects exactly the alerts in `firing` after `hours`. */
function alertTest(
  name: string,
  change: Series,
  firing: readonly string[],
  hours = HOURS,
): unknown {
  const samples = firing.map(alert => ({ labels: `{alertname="${alert}"}`, value: 1 }));
  const firingNow = 'count by (alertname) (ALERTS{alertstate="firing"})';
  return unitTest(name, change, { [firingNow]: samples }, hours);
}

/** Returns promtool's output, or throws with it if a test fails. */
function runTests(tests: readonly unknown[], interval = '1m'): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-rules-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'tests.yaml');
  const contents = { rule_files: [RULES], evaluation_interval: interval, tests };
  // JSON is YAML.
  writeFileSync(path, JSON.stringify(contents));
  return execFileSync(PROMTOOL, ['test', 'rules', path], { encoding: 'utf8', stdio: 'pipe' });
}

test('every alert has a case', () => {
  expect(new Set(ALERT_CASES.map(({ alert }) => alert))).toEqual(
    new Set(rules.map(({ alert }) => alert)),
  );
});

test('promtool accepts the rules', () => {
  execFileSync(PROMTOOL, ['check', 'rules', RULES], { stdio: 'pipe' });
});

/** Every case and every quiet situation is one pair. Their services even share the label `instance`. */
test.for([
  ...[...new Set(ALERT_CASES.map(({ hours = HOURS }) => hours))].map(
    hours => ['pair', hours] as const,
  ),
  ['namespace', HOURS],
] as const)(
  'pairs that differ in `%s` fire only their own alerts after %i h',
  { timeout: 300_000 },
  ([label, hours]) => {
    const cases = ALERT_CASES.filter(each => (each.hours ?? HOURS) === hours);
    const quiet = hours === HOURS ? Object.values(QUIET) : [{}];
    const changes = [...cases.map(({ change }) => change), ...quiet];
    // The first pair has no name.
    const labelOf = (i: number): string => (i === 0 ? '' : `${label}="p${i}",`);
    const input = changes.flatMap((change, i) =>
      Object.entries({ ...HEALTHY, ...change }).map(([name, values]) => [
        name.replace('{', `{${labelOf(i)}`).replace(/(?<=instance="[g-i])/, `${i}`),
        values,
      ]),
    );
    const firing = cases.map(({ alert }, i) => ({
      labels: `{${labelOf(i)}alertname="${alert}"}`,
      value: 1,
    }));
    const query = `count by (alertname, ${label}) (ALERTS{alertstate="firing"})`;
    const all = unitTest(label, Object.fromEntries(input), { [query]: firing }, hours, {});
    expect(runTests([all], hours > HOURS ? '5m' : '1m')).toContain('SUCCESS');
  },
);

test("the log's alert follows a lowered limit", () => {
  const change = { [series('etcd_syncer_log_max_bytes')]: '100000000x180' };
  expect(runTests([alertTest('lowered', change, ['EtcdSyncerLogGrowing'])])).toContain('SUCCESS');
});

function unmet(condition: string): Series {
  return { [series('etcd_syncer_condition', `condition="${condition}",state="unmet"`)]: '1x180' };
}

test('every unmet condition fires an alert, also in a rehearsal and at a passive instance', () => {
  const passive: Series = {
    [series('etcd_syncer_phase', 'phase="replicating"')]: '0x180',
    [series('etcd_syncer_phase', 'phase="passive"')]: '1x180',
    [series('etcd_syncer_role', 'role="passive"')]: '1x180',
    [series('etcd_syncer_passive_warm')]: '1x180',
  };
  const firing = ['EtcdSyncerConditionUnmet'];
  expect(
    runTests([
      // The next test has `old_source`.
      ...CONDITION_NAMES.filter(name => name !== 'old_source').map(name =>
        alertTest(name, unmet(name), firing, 1),
      ),
      alertTest('rehearsal', { ...rehearsingFor(30), ...unmet('destination') }, firing),
      alertTest('passive', { ...passive, ...unmet('takeover') }, firing),
    ]),
  ).toContain('SUCCESS');
}, 300_000);

test('a condition is not reported twice', () => {
  const cases = Object.entries({
    source: 'EtcdSyncerNoSourceStream',
    destination: 'EtcdSyncerMemberAbsent',
    auth: 'EtcdSyncerNotCarriedOver',
    history: 'EtcdSyncerHistoryIncomplete',
    archive: 'EtcdSyncerArchiveStale',
    old_source: 'EtcdSyncerOldSourceWritable',
  }).map(([name, alert]) => {
    const change = ALERT_CASES.find(each => each.alert === alert)?.change;
    return alertTest(name, { ...change, ...unmet(name) }, [alert]);
  });
  expect(runTests(cases)).toContain('SUCCESS');
}, 300_000);

test("the dashboard's panel State shows the phase, a silent source or a process that is down", () => {
  const [phase = '', silent = '', down = ''] = (
    readDashboard().panels.find(({ title }) => title === 'State')?.targets ?? []
  ).map(({ expr }) => `count(${expandVariables(expr)}) or vector(0)`);
  const shown = (...counts: readonly number[]): Readonly<Record<string, Samples>> =>
    Object.fromEntries(
      [phase, silent, down].map((query, i) => [query, [{ labels: '{}', value: counts[i] ?? 0 }]]),
    );
  const change = (alert: string): Series =>
    ALERT_CASES.find(each => each.alert === alert)?.change ?? {};
  expect(
    runTests([
      unitTest('well', {}, shown(1, 0, 0)),
      unitTest('dead source', change('EtcdSyncerSourceSilent'), shown(0, 1, 0)),
      // After promotion, a silent source is expected.
      unitTest('promoted', change('EtcdSyncerPromoted'), shown(1, 0, 0)),
      unitTest(
        'gone',
        {
          ...change('EtcdSyncerDown'),
          'etcd_syncer_build_info{job="etcd-syncer",instance="b"}': '1 stale',
        },
        shown(1, 0, 1),
      ),
    ]),
  ).toContain('SUCCESS');
});

test('a rehearsal fires a reminder after an hour, and hides neither a silent source nor a full log', () => {
  const during = (alert: string): unknown => {
    const change = ALERT_CASES.find(each => each.alert === alert)?.change;
    return alertTest(alert, { ...rehearsingFor(30), ...change }, [alert]);
  };
  expect(
    runTests([
      alertTest('forgotten', rehearsingFor(61), ['EtcdSyncerPromoted']),
      ...['EtcdSyncerNoSourceStream', 'EtcdSyncerSourceSilent', 'EtcdSyncerLogFull'].map(during),
    ]),
  ).toContain('SUCCESS');
});

test('a promotion fires no reminder until it has lasted a day without interruption', () => {
  const promoted = series('etcd_syncer_phase', 'phase="promoted"');
  expect(
    runTests(
      [
        alertTest('recent', { [promoted]: '1x180' }, [], 23),
        alertTest('promoted twice', { [promoted]: '1x600 0x60 1x900' }, [], 25),
      ],
      '10m',
    ),
  ).toContain('SUCCESS');
}, 300_000);

test.each(['seeding', 'reversing'])('%s counts as stuck only after 30 minutes', step => {
  const lasting = (seconds: number): Series => ({
    [series('etcd_syncer_switchover_step', `step="${step}"`)]: '1x180',
    [series('etcd_syncer_switchover_step_seconds')]: `${seconds}x180`,
  });
  expect(
    runTests([
      alertTest('slow', lasting(1_700), []),
      alertTest('stuck', lasting(1_900), ['EtcdSyncerSwitchoverStuck']),
    ]),
  ).toContain('SUCCESS');
});

test('with two instances, a stuck switchover fires, and its panels show each value once', () => {
  const ofOther = (metric: string): string => `${metric}{job="etcd-syncer",instance="b"}`;
  const change: Series = {
    [series('etcd_syncer_switchovers_total')]: '3x180',
    [ofOther('etcd_syncer_switchovers_total')]: '3x180',
    [series('etcd_syncer_switchover_reversed')]: '1x180',
    [ofOther('etcd_syncer_switchover_reversed')]: '1x180',
    [series('etcd_syncer_switchover_step', 'step="claiming"')]: '1x180',
    [series('etcd_syncer_switchover_step_seconds')]: '40x180',
    [ofOther('etcd_syncer_switchover_step_seconds')]: '0x180',
  };
  const queries = readDashboard()
    .panels.flatMap(({ targets }) => targets.map(({ expr }) => expandVariables(expr)))
    .filter(query => query.includes('etcd_syncer_switchover'));
  const shown = [3, 1, 40].map((value, i) => [queries[i], [{ labels: '{}', value }]]);
  expect(
    runTests([
      unitTest('panels', change, Object.fromEntries(shown)),
      alertTest('stuck', change, ['EtcdSyncerSwitchoverStuck']),
    ]),
  ).toContain('SUCCESS');
});

/** A process at `instance` that is scraped from minute `from` to minute `to`. */
function processAt(
  instance: string,
  labels: string,
  from: number,
  to: number,
  job = 'etcd-syncer',
): Series {
  const all = `{job="${job}",instance="${instance}",${labels}}`;
  const lasting = (value: number): string =>
    `${from > 0 ? `_x${from} ` : ''}${value}x${to - from} stale`;
  return {
    [`process_start_time_seconds${all}`]: lasting(100 + from * 60),
    [`etcd_syncer_build_info${all}`]: lasting(1),
  };
}

function target(instance: string, values: string, labels = '', job = 'etcd-syncer'): Series {
  return { [`up{job="${job}",instance="${instance}",${labels}}`]: values };
}

describe.for([
  ['EtcdSyncerDown', 'etcd-syncer'],
  ['EtcdSyncerGatewayDown', 'etcd-syncer-gateway'],
] as const)('%s', ([alert, job]) => {
  const ran = (instance: string, labels: string, from: number, to: number): Series =>
    processAt(instance, labels, from, to, job);
  const up = (values: string, labels = '', instance = 'x'): Series =>
    target(instance, values, labels, job);
  const others = {
    ...up('1x30', '', 'a'),
    ...ran('a', 'pair="a"', 0, 30),
    ...up('1x30', '', 'b'),
    ...ran('b', '', 0, 30),
  };
  const DIES = '1x10 0x20';

  test('names the dead pair and no other', () => {
    const cases: Readonly<Record<string, readonly [Series, string | undefined]>> = {
      'named by its metrics': [
        { ...up(DIES), ...ran('x', 'pair="x"', 0, 10) },
        'instance="x",pair="x"',
      ],
      'named by its target': [up('0x30', 'pair="x"'), 'instance="x",pair="x"'],
      'named by both': [
        { ...up(DIES, 'pair="x"'), ...ran('x', 'pair="x",exported_pair="y"', 0, 10) },
        'instance="x",pair="x"',
      ],
      'never reached': [up('0x30'), 'instance="x"'],
      'its port was reused': [
        { ...up(DIES), ...ran('x', 'pair="z"', 0, 4), ...ran('x', 'pair="x"', 5, 10) },
        'instance="x",pair="x"',
      ],
      'its port was reused without a name': [
        { ...up(DIES), ...ran('x', 'pair="z"', 0, 4), ...ran('x', '', 5, 10) },
        'instance="x"',
      ],
      'its target is gone': [{ ...up('1x10 stale'), ...ran('x', 'pair="x"', 0, 10) }, 'pair="x"'],
      'its namespace has no target left': [
        { ...up('1x10 stale', 'namespace="n"'), ...ran('x', 'namespace="n"', 0, 10) },
        'namespace="n"',
      ],
      renamed: [
        { ...up('1x30'), ...ran('x', 'pair="z"', 0, 4), ...ran('x', 'pair="x"', 5, 30) },
        undefined,
      ],
      'renamed in a new pod': [
        {
          ...up('1x4 stale', 'pod="p"'),
          ...ran('x', 'pod="p",pair="z"', 0, 4),
          ...up('_x5 1x25', 'pod="p"', 'y'),
          ...ran('y', 'pod="p",pair="x"', 5, 30),
        },
        undefined,
      ],
    };
    const tests = Object.entries(cases).map(([name, [change, labels]]) => {
      const firing = labels === undefined ? [] : [{ labels: `{${labels}}`, value: 1 }];
      const query = `count by (namespace, pair, instance) (ALERTS{alertname="${alert}",alertstate="firing"})`;
      return unitTest(name, change, { [query]: firing }, 0.5, others);
    });
    expect(runTests(tests, '2m')).toContain('SUCCESS');
  });

  test('keeps its name and its text through an outage of nine days', () => {
    const input = { ...up('1 0x2600'), ...ran('x', 'pair="x"', 0, 0) };
    const labels = { job, instance: 'x', pair: 'x', severity: 'critical' };
    const { summary = '', ...annotations } =
      rules.find(rule => rule.alert === alert)?.annotations ?? {};
    const text = /with \$labels.instance }}(.*?){{ else/
      .exec(summary)?.[1]
      ?.replace('{{ . }}', 'x');
    const expected = {
      exp_labels: labels,
      exp_annotations: { ...annotations, summary: `x: ${text}` },
    };
    const outage = {
      ...(unitTest('outage', input, {}, 216, {}) as object),
      // promtool loads at most 10,000 samples.
      interval: '5m',
      alert_rule_test: [{ alertname: alert, eval_time: '9d', exp_alerts: [expected] }],
    };
    expect(runTests([outage], '12h')).toContain('SUCCESS');
  });
});

test("the dashboard's table has a row for each pair, and nothing but unknowns for a dead one", () => {
  const of = (pair: string, metric: string, values: string, labels = ''): Series => ({
    [`etcd_syncer_${metric}{job="etcd-syncer",instance="${pair}",pair="${pair}",${labels}}`]:
      values,
  });
  const input = {
    ...target('u', '1x30'),
    ...processAt('u', '', 0, 30),
    ...processAt('k', 'namespace="n"', 0, 30),
    ...target('k', '1x30', 'namespace="n"'),
    ...processAt('a', 'pair="a"', 0, 30),
    ...target('a', '1x30'),
    ...target('a2', '0x30', 'pair="a"'),
    ...of('a', 'primary_info', '1x30', 'primary="east"'),
    ...of('a', 'standby_age_seconds', '3x30'),
    ...of('a', 'can_fail_over', '1x30', 'answer="no"'),
    ...of('a', 'archive_loss_seconds', '5x30'),
    ...of('a', 'archive_problem', '1x30', 'subject="key"'),
    ...processAt('d', 'pair="d"', 0, 10),
    ...target('d', '1x10 0x20'),
    ...of('d', 'standby_age_seconds', '3x10 stale'),
    ...of('d', 'can_fail_over', '1x10 stale', 'answer="yes"'),
  };
  const columns: readonly Readonly<Record<string, number>>[] = [
    {
      'name="(unnamed)"': 1,
      'name="n/etcd-syncer"': 1,
      'pair="a",name="a"': 0.5,
      'pair="d",name="d"': 0,
    },
    { 'pair="a",primary="east"': 1 },
    { 'pair="a"': 3, 'pair="d"': -1 },
    { 'pair="a"': 0, 'pair="d"': -1 },
    { 'pair="a"': 5 },
    { 'pair="a"': 1 },
  ];
  const queries = readDashboard().panels[0]?.targets.map(({ expr }, i) => [
    `sum by (pair, name, primary) (${expandVariables(expr)})`,
    Object.entries(columns[i] ?? {}).map(([labels, value]) => ({ labels: `{${labels}}`, value })),
  ]);
  expect(queries).toHaveLength(columns.length);
  expect(
    runTests([unitTest('table', input, Object.fromEntries(queries ?? []), 0.5, {})]),
  ).toContain('SUCCESS');
});

test('a wrong expectation fails', () => {
  expect(() => runTests([alertTest('wrong', {}, ['EtcdSyncerDown'])])).toThrow('FAILED');
});
