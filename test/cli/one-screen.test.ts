import { stripVTControlCharacters } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import * as failback from '../../src/cli/failback/report.ts';
import { PromotionPrinter } from '../../src/cli/promote/promotion-printer.ts';
import { promotionText } from '../../src/cli/promote/report.ts';
import { ReportPrinter } from '../../src/cli/promote/report-printer.ts';
import * as undo from '../../src/cli/promote/undo-report.ts';
import { StepPrinter } from '../../src/cli/service/follow.ts';
import { useClusterNames } from '../../src/cli/terminal/cluster-names.ts';
import { print } from '../../src/cli/terminal/print.ts';
import { completeCommandsWith } from '../../src/cli/terminal/runnable.ts';
import { completeCommands } from '../../src/config/suggestions.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { RESTART_AFTER_UNDO } from '../../src/replica/promote/rehearsed-watches.ts';
import { useVerbose } from '../kit/printed.ts';
import { recorded } from '../server/status/recorded-states.ts';

/*
 * What an operator sees at 80 x 24, from the question to the result, for clusters of three members with
 * one registration and a lost write. The warnings are those of a real service.
 */

const [COLUMNS, ROWS] = [80, 24];
const AT = '2027-01-09T20:09:30.327Z';
const FOLDER = '/var/lib/etcd-syncer/failback-20270109T201002956Z';
const { status: SERVICE } = recorded('replica', 'healthy');
const [PRIMARY = '', STANDBY = ''] = (['source', 'destination'] as const).map(
  side => SERVICE.overview?.[side].cluster_id,
);

class Terminal {
  readonly isTTY = true;
  readonly columns = COLUMNS;
  #text = '';

  write(text: string): void {
    this.#text += text;
  }

  /** A question that names three members takes two rows. */
  ask(): void {
    this.write('Go ahead?\nType "yes" to continue: yes\n');
  }

  runSteps(count: number): void {
    using steps = new StepPrinter(this);
    for (let i = 1; i <= count; i++) steps.showWaiting(`step ${i}`, `step ${i}`);
  }

  /** Only the text after a line's last carriage return stays visible. */
  get shown(): readonly string[] {
    const lines = stripVTControlCharacters(this.#text).replaceAll(/^[^\n]*\r/gm, '');
    return lines.match(new RegExp(`[^\n]{1,${COLUMNS}}\n?|\n`, 'g')) ?? [];
  }

  /** Returns the text without its line breaks. */
  expectOneScreen(): string {
    expect(this.shown.length, this.shown.join('')).toBeLessThanOrEqual(ROWS);
    return this.shown.join('').replaceAll(/( \\)?\n */g, ' ');
  }
}

beforeEach(() => {
  useClusterNames(SERVICE.overview);
  completeCommandsWith(text => completeCommands(text, { config: '/etc/etcd-syncer/config.yaml' }));
});

afterEach(() => {
  useClusterNames(undefined);
  completeCommandsWith(text => text);
});

const PROMOTION: PromotionStatus = {
  step: 'done',
  dry_run: false,
  cluster_id: PRIMARY,
  destination: 'https://10.1.0.1:2379,https://10.1.0.2:2379,https://10.1.0.3:2379',
  ready: true,
  hindrances: [],
  warnings: [],
  source_answers: true,
  received: 5,
  committed: 5,
  confirmed: 5,
  unapplied: 0,
  revision: 2,
  highest_revision: 2,
  destination_revision: 1_031,
  options: ['--lease-grace=180', '--skip-compaction', '--leases-in-background'],
};
const MIRROR_STEPS = [
  'asking the source',
  'draining',
  'measuring',
  'ending replication',
  'raising the revision',
  'writing keys once more',
  'giving leases their own lifetimes',
] as const;

function promote(terminal: Terminal, report: ReportPrinter, status: PromotionStatus): void {
  using printer = new PromotionPrinter(terminal, { report });
  const done = { ...status, promoted_at: AT, seconds: 5.4, complete: false };
  for (const step of MIRROR_STEPS) printer.show({ ...status, step });
  printer.show(done);
  report.printFinal(done, promotionText(done));
}

test("a mirror's `rehearse` fits one screen", () => {
  const terminal = new Terminal();
  const report = new ReportPrinter(terminal);
  const warnings = [
    "the standby's readers (0 watch streams) will see the test's writes, and none of the primary's until the undo",
    'the standby has 1 lease from the primary. Each stays, with its keys and locks, until it ends at the primary, or etcd-syncer has been down for about 10.0 min',
  ];
  const status = {
    ...PROMOTION,
    rehearsal: true as const,
    warnings: warnings.map(text => ({ text })),
  };
  report.printRehearsalPlan({ ...status, dry_run: true }, terminal);
  terminal.ask();
  promote(terminal, report, status);
  const text = terminal.expectOneScreen();
  for (const wanted of [...warnings, 'rehearse --end']) expect(text).toContain(wanted);
});

test("a mirror's failover fits one screen", () => {
  const terminal = new Terminal();
  const loss =
    'any writes that the primary acknowledged but never sent are lost; replication was last known to be caught up 13 s before the promotion';
  const watchers = 'with --skip-compaction, a watcher may keep a write that was lost';
  const restarts = [
    { kind: 'writers', clients: `clients that wrote to the primary after ${AT}` },
    { kind: 'logins', clients: 'clients with a password that do not log in again' },
    { kind: 'registrations', clients: 'providers that do not register again by themselves' },
  ] as const;
  promote(terminal, new ReportPrinter(terminal), {
    ...PROMOTION,
    source_answers: false,
    warnings: [{ kind: 'possible-loss', text: loss }, { text: watchers }],
    restarts: restarts.map(each => ({ ...each, reason: 'a detail' })),
  });
  const text = terminal.expectOneScreen();
  for (const wanted of [loss, watchers, ...restarts.map(({ clients }) => clients), 'no answer'])
    expect(text).toContain(wanted);
  expect(text).not.toContain('✓');
});

const SAVED = {
  folder: FOLDER,
  common_revision: 2,
  revision: 3,
  changes: 1,
  leases: 0,
  users: 0,
  roles: 0,
  cancels_watches: false,
  watches_continue: true,
  written_by_both: { count: 0, keys: [] },
};

test('`rehearse --end` fits one screen', () => {
  const terminal = new Terminal();
  const warnings = [
    RESTART_AFTER_UNDO,
    "the standby has received writes during the rehearsal: make sure that the test's clients are stopped",
  ];
  const ids = { source_cluster_id: PRIMARY, standby_cluster_id: STANDBY };
  const plan = { ...ids, rehearsal: true, promoted_at: AT, blockers: [], warnings };
  const saved = { ...SAVED, folder: `${FOLDER}-rehearsal` };
  print(terminal, undo.planText(plan, SERVICE));
  terminal.ask();
  terminal.runSteps(5);
  print(terminal, undo.resultText({ outcome: 'undone', plan, saved }, SERVICE));
  const text = terminal.expectOneScreen();
  for (const wanted of [...warnings, '--confirm-cleanup']) expect(text).toContain(wanted);
});

const LOW_REVISION =
  "in the reverse direction, DEST_REVISION_LOW: the standby's revision (3) is not above the primary's (1,031): Kubernetes and other clients that keep revisions may mistake old data for new";

function failBack(isMirror: boolean, warnings: readonly string[]): Terminal {
  const terminal = new Terminal();
  const plan = {
    old_source: { cluster_id: PRIMARY, client_urls: [], virtual_peer_urls: [] },
    promoted: { cluster_id: STANDBY, client_urls: [] },
    revision: 3,
    promoted_revision: 1_031,
    common_revision: 2,
    blockers: [],
    warnings,
    ...(isMirror && { promoted_at: AT, already_prepared: false, stale_learners: ['d36645ee'] }),
  } as unknown as failback.Plan;
  print(terminal, failback.planText(plan, { state: 'writable' }));
  terminal.ask();
  terminal.runSteps(5);
  if (isMirror) print(terminal, [`The old primary's data is in ${FOLDER}`]);
  const status = { step: 'completed', from: PRIMARY, to: STANDBY, started_at: AT } as const;
  const next = isMirror && { reversed: true, next_steps: failback.nextSteps(true) };
  const result = { outcome: 'completed', failback: { ...status, saved: SAVED }, ...next } as const;
  print(terminal, failback.endText(result));
  return terminal;
}

test("a mirror's `failback` fits one screen", () => {
  const leases =
    'the promotion has not finished revoking unused leases: after a failback now, the rest expire only after --lease-ttl-floor';
  const text = failBack(true, [leases, LOW_REVISION]).expectOneScreen();
  for (const wanted of [leases, 'Keep clients away', '1 revision', '--saved=', 'etcd-syncer lift'])
    expect(text).toContain(wanted);
});

test("a replica's `failback` fits one screen", () => {
  const watchers =
    'to correct watchers, keys that changed only at the old primary may be rewritten at the promoted cluster, which keeps its own values';
  const text = failBack(false, [watchers]).expectOneScreen();
  for (const wanted of [watchers, 'Stop the old', '--saved=', 'Restart the', '--initial-cluster'])
    expect(text).toContain(wanted);
});

test('--verbose adds the steps and the whole plan of a failback', () => {
  using _ = useVerbose();
  expect(failBack(true, [LOW_REVISION]).shown.join('')).toMatch(
    /Last common revision.*A failback will.*DEST_REVISION_LOW.*step 5.*etcd-syncer check/s,
  );
});
