// @module-tag ci
// @module-tag promtool

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CONDITION_NAMES } from '../../src/server/status/status.ts';
import { ALERT_CASES, HEALTHY, QUIET, rehearsingFor, type Series, series } from './alert-cases.ts';
import { ALERTS, expandVariables, ROOT, readDashboard, readYaml } from './files.ts';
import { PROMTOOL } from './scrape-alerts.ts';

const RULES = join(ROOT, ALERTS);
const HOURS = 2;

const [file] = readYaml(ALERTS) as [
  { readonly groups: readonly { readonly rules: readonly { readonly alert: string }[] }[] },
];
const alerts = file.groups.flatMap(group => group.rules.map(({ alert }) => alert));

/** The result of a query. */
type Samples = readonly { readonly labels: string; readonly value: number }[];

/** Builds a promtool unit test that expects these query results after `hours`. */
function unitTest(
  name: string,
  change: Series,
  queries: Readonly<Record<string, Samples>>,
  hours = HOURS,
): unknown {
  return {
    name,
    interval: '1m',
    input_series: Object.entries({ ...HEALTHY, ...change }).map(([series, values]) => ({
      series,
      // Extend the series to one hour past the evaluation time.
      values: values.replace(/x180$/, `x${(hours + 1) * 60}`),
    })),
    promql_expr_test: Object.entries(queries).map(([expr, samples]) => ({
      expr,
      eval_time: `${hours}h`,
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
function runTests(tests: readonly unknown[]): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-rules-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'tests.yaml');
  const contents = { rule_files: [RULES], evaluation_interval: '1m', tests };
  // JSON is YAML.
  writeFileSync(path, JSON.stringify(contents));
  return execFileSync(PROMTOOL, ['test', 'rules', path], { encoding: 'utf8', stdio: 'pipe' });
}

test('every alert has a case', () => {
  expect(new Set(ALERT_CASES.map(({ alert }) => alert))).toEqual(new Set(alerts));
});

test('promtool accepts the rules', () => {
  execFileSync(PROMTOOL, ['check', 'rules', RULES], { stdio: 'pipe' });
});

test.for(Object.entries(QUIET))('no alert fires: %s', ([name, change]) => {
  expect(runTests([alertTest(name, change, [])])).toContain('SUCCESS');
});

test.for(ALERT_CASES)('only $alert fires', { timeout: 300_000 }, ({ alert, change, hours }) => {
  expect(runTests([alertTest(alert, change, [alert], hours)])).toContain('SUCCESS');
});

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

test("the dashboard's first panel shows the phase, a silent source or a process that is down", () => {
  const [phase = '', silent = '', down = ''] = (readDashboard().panels[0]?.targets ?? []).map(
    ({ expr }) => `count(${expandVariables(expr)}) or vector(0)`,
  );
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
      unitTest('gone', change('EtcdSyncerDown'), shown(1, 0, 1)),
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
    runTests([
      alertTest('recent', { [promoted]: '1x180' }, [], 23),
      alertTest('promoted twice', { [promoted]: '1x600 0x60 1x900' }, [], 25),
    ]),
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

test('a wrong expectation fails', () => {
  expect(() => runTests([alertTest('wrong', {}, ['EtcdSyncerDown'])])).toThrow('FAILED');
});
