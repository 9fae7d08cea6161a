import { expect, test } from 'vitest';
import { endText, planText } from '../../src/cli/failback/report.ts';
import type { MirrorFailbackPlan } from '../../src/status/switchover-status.ts';
import { printed } from '../kit/printed.ts';

const PLAN: MirrorFailbackPlan = {
  old_source: { cluster_id: 'a', client_urls: ['http://a:2379'] },
  promoted: { cluster_id: 'b', client_urls: ['http://b:2379'] },
  revision: 7,
  promoted_revision: 9,
  promoted_at: undefined,
  common_revision: 5,
  already_prepared: false,
  stale_learners: [],
  blockers: [],
  warnings: [],
};

test("the plan distinguishes an old source without clients' writes from an unwatched one", () => {
  expect(printed(planText(PLAN))).toMatch(
    /old primary: +unknown, because no etcd-syncer is watching/,
  );
  expect(printed(planText({ ...PLAN, blockers: ['a rehearsal'] }))).not.toContain('watching');
  expect(printed(planText(PLAN, { state: 'writable' }))).toMatch(/old primary: +none seen/);
  expect(printed(planText(PLAN, { state: 'writable', save_error: 'it was restored' }))).toMatch(
    /old primary: +unknown.*\n.*cluster: none seen/,
  );
});

test('the plan counts the revisions of the old source that the service has not dated', () => {
  const textAt = (revision: number) =>
    printed(planText({ ...PLAN, revision }, { state: 'writable' }));
  expect(textAt(7)).toContain('has 2 revisions of unknown time');
  expect(textAt(5)).not.toContain('unknown time');
});

test.each([
  [10, true],
  [600, false],
])('the plan shows a write at the old source %i s ago, and warns: %s', (seconds, warns) => {
  const last_client_write_at = new Date(Date.now() - seconds * 1_000).toISOString();
  const text = printed(planText(PLAN, { state: 'writable', last_client_write_at }));
  expect(text).toContain(last_client_write_at);
  expect(text.includes('Move them first')).toBe(warns);
});

test('with --yes, a ready plan is reduced to its warnings', () => {
  const plan = { ...PLAN, revision: 4, warnings: ['a user differs'] };
  const watched = { state: 'writable', last_client_write_at: new Date().toISOString() } as const;
  const full = printed(planText(plan, watched, { dryRun: true }));
  const warnings = full.split('\n').filter(line => /^(Warning|Keep clients)/.test(line));
  expect(warnings).toHaveLength(4);
  expect(printed(planText(plan, watched, { yes: true }))).toBe(`${warnings.join('\n')}\n`);
  expect(printed(planText(plan, watched))).toContain(warnings.join('\n'));
  expect(printed(planText(plan, watched, { yes: true, dryRun: true }))).toBe(full);
  expect(printed(planText({ ...plan, blockers: ['down'] }, watched, { yes: true }))).toMatch(
    /^Old primary.*Not ready:\n {2}- down/s,
  );
});

test.each([
  [true, 'Clients stay at the promoted cluster. Next:'],
  [false, 'To make cluster a the standby of cluster b:'],
])('the report with reversed=%s says: %s', (reversed, line) => {
  const failback = { step: 'seeding', from: 'a', to: 'b', started_at: '' } as const;
  const text = printed(
    endText({ outcome: 'prepared', failback, reversed, next_steps: ['Check.'] }),
  );
  expect(text.startsWith('Failback complete.')).toBe(reversed);
  expect(text).toContain(`${line}\n  1. Check.\n`);
});

test('the report names members that serve no reads, and instances that do not follow', () => {
  const counts = { common_revision: 5, revision: 5, changes: 0, leases: 0, users: 0, roles: 0 };
  const saved = { ...counts, folder: '/saved', cancels_watches: true };
  const status = { step: 'completed', from: 'a', to: 'b', started_at: '', saved } as const;
  const textWith = (more = {}) =>
    printed(endText({ outcome: 'completed', failback: { ...status, ...more } }));
  expect(textWith()).toMatch(/^Failback complete/);
  expect(textWith({ absent_instances: ['http://lost:9380'] })).toContain(
    'Warning: the instance at http://lost:9380 did not follow',
  );
  expect(textWith({ warning: 'member m serves no reads' })).toMatch(
    /^Cluster a is now the standby of cluster b, but member m serves no reads/,
  );
});

test('the plan for a restored primary names --common-revision until it is given', () => {
  const textWith = (common_revision?: number) =>
    printed(planText({ ...PLAN, rebuilt: true, common_revision }, undefined, { yes: true }));
  expect(textWith()).toContain('--common-revision');
  expect(textWith(5)).not.toContain('--common-revision');
});
