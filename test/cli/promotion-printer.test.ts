import { expect, test, vi } from 'vitest';
import type { Logger } from '../../src/base/logger.ts';
import { PromotionPrinter } from '../../src/cli/promote/promotion-printer.ts';
import { closingLines, completionText, promotionText } from '../../src/cli/promote/report.ts';
import { ReportPrinter } from '../../src/cli/promote/report-printer.ts';
import { currentTasks, ServiceTasks } from '../../src/cli/terminal/progress.ts';
import { alarmIssue, closedRecordIssue } from '../../src/promotion/issues.ts';
import { failoverWith } from '../../src/promotion/options.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { UNEXAMINED } from '../../src/server/restarts/client-watch.ts';
import { predictRestarts } from '../../src/server/restarts/facts.ts';
import { useFakeClock } from '../kit/clock.ts';
import { useVerbose } from '../kit/printed.ts';

const STEPS: readonly Partial<PromotionStatus>[] = [
  { step: 'asking the source' },
  { step: 'raising the revision', progress: { done: 5_000, total: 10_000, seconds_left: 2 } },
  {
    step: 'settling leases',
    complete: true,
    leases: { watched: 1_200, alive: 7, revoked: 3, gone: 0, unknown: 0 },
  },
  { step: 'done', complete: true },
];

/** Returns the screen output and the log lines when each step takes one second. */
function render(
  isTTY: boolean,
  warnings: PromotionStatus['warnings'] = [],
  source_answers = true,
): { readonly text: string; readonly lines: readonly string[] } {
  const screen = {
    isTTY,
    text: '',
    write(text: string) {
      this.text += text;
    },
  };
  const lines: string[] = [];
  const info = ({ step }: { step: string }): number => lines.push(step);
  using steps = new PromotionPrinter(screen, { logger: { info } as unknown as Logger });
  for (const [i, status] of STEPS.entries())
    steps.show(
      { warnings, source_answers, destination: 'b', ...status } as PromotionStatus,
      i * 1_000,
    );
  return { text: screen.text.replaceAll('\u001b[K', ''), lines };
}

test('with --verbose, a terminal shows each finished step and when clients can switch', () => {
  using _ = useVerbose();
  const { text, lines } = render(true);
  // Only the text after the last carriage return of a line stays visible.
  expect(text.split('\n').map(line => line.split('\r').at(-1))).toEqual([
    '✓ querying the primary, 1.0 s',
    '✓ raising the revision, 1.0 s',
    'Promotion complete. Switch clients to the new primary now: b',
    '',
  ]);
  expect(text).toContain('raising the revision: 5,000 of 10,000, 2 s left');
  expect(lines).toEqual([]);
});

test('a query that the primary did not answer gets no check mark', () => {
  expect(render(true, [], false).text).toContain('\r! querying the primary: no answer, 1.0 s\n');
});

test('a log with fields gets the released step names', () => {
  const { text, lines } = render(false);
  expect(text).toBe('Promotion complete. Switch clients to the new primary now: b\n');
  expect(lines).toEqual(STEPS.map(({ step }) => step));
});

test('warnings are printed before clients are told to switch', () => {
  const { text } = render(false, [{ code: 'DEST_REVISION_LOW', text: 'the revision is low' }]);
  expect(text.split('\n')).toEqual([
    'Before you switch clients:',
    expect.stringContaining('the revision is low'),
    'Promotion complete. Switch clients to the new primary now: b',
    '',
  ]);
});

test.each([{ destination: 'a,b,c' }, { destination: 'peers', client_urls: ['a', 'b', 'c'] }])(
  'the last line names the members that do not serve, and the other endpoints of %j',
  urls => {
    const not_serving = [{ name: 'm2', client_urls: ['b'] }];
    const status: Partial<PromotionStatus> = { ...urls, warnings: [], not_serving };
    expect(completionText(status as PromotionStatus).join('\n')).toBe(
      'Promoted, but member m2 does not serve. Switch clients to the new primary now, using only a,c.',
    );
  },
);

test('a blocker after the end of replication is printed once', () => {
  const written: string[] = [];
  const screen = { write: (text: string) => void written.push(text) };
  using printer = new PromotionPrinter(screen, {
    logger: { info: () => undefined } as unknown as Logger,
  });
  for (const hindrances of [[], [{ text: 'no leader' }], [{ text: 'no leader' }]]) {
    const status: Partial<PromotionStatus> = { step: 'ending replication', hindrances };
    printer.show(status as PromotionStatus);
  }
  expect(written).toEqual(['no leader\n']);
});

test("a failover that ends a rehearsal says so, and shows the service's figures", () => {
  using _ = useVerbose();
  const written: string[] = [];
  const screen = { isTTY: true, write: (text: string) => void written.push(text) };
  using printer = new PromotionPrinter(screen, { logger: {} as Logger });
  using service = new ServiceTasks();
  const task = { step: 'sending', detail: '4 s left', seconds: 4, seconds_left: 4 };
  service.update({ tasks: [{ ...task, done: 1, total: 2 }] });
  printer.show({ step: 'asking the source', ends_rehearsal: true } as PromotionStatus, 0);
  printer.show({ step: 'draining' } as PromotionStatus, 8_000);
  expect(written[0]).toContain('[#####-----] sending: 4 s left');
  expect(written.join('')).toContain('✓ ending the rehearsal, 8.0 s');
});

test('a step is no longer reported as running once clients can switch', async () => {
  useFakeClock();
  using steps = new PromotionPrinter({ isTTY: true, write: () => true }, { logger: {} as Logger });
  const status = { step: 'ending replication', destination: 'b', warnings: [], hindrances: [] };
  steps.show(status as unknown as PromotionStatus);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(currentTasks()).toHaveLength(1);
  steps.show({ ...status, complete: false } as unknown as PromotionStatus);
  expect(currentTasks()).toEqual([]);
});

const BEGUN: PromotionStatus = {
  step: 'asking the source',
  dry_run: false,
  cluster_id: 'a',
  destination: 'b',
  ready: true,
  hindrances: [],
  warnings: [
    {
      kind: 'possible-loss',
      text: 'any writes that the primary acknowledged but never sent are lost',
    },
    { text: 'the revision is low' },
  ],
  source_answers: false,
  received: 5,
  committed: 5,
  confirmed: 5,
  unapplied: 0,
  revision: 9,
  highest_revision: 9,
  destination_revision: 70,
};
const PROMOTED = { step: 'done', promoted_at: 'noon', complete: false } as const;

/** Returns both streams of a command without --json, whose polls are 11 s apart. */
function transcript(polls: readonly Partial<PromotionStatus>[], isTTY = false): string {
  const written: string[] = [];
  const screen = { isTTY, write: (text: string) => written.push(text) };
  const report = new ReportPrinter(screen);
  using printer = new PromotionPrinter(screen, { report });
  for (const [i, poll] of polls.entries()) printer.show({ ...BEGUN, ...poll }, i * 11_000);
  const last = { ...BEGUN, ...polls.at(-1) };
  report.printFinal(last, promotionText(last, 'unix:admin.sock'));
  return written.join('');
}

test('a pipe gets plain steps with their progress, the loss, and what to do next', () => {
  const raising = { step: 'raising the revision', progress: { done: 1, total: 2 } } as const;
  const leases = [
    { step: 'giving leases their own lifetimes' },
    { step: 'ending our keepalives' },
  ] as const;
  expect(transcript([{}, raising, raising, ...leases, PROMOTED])).toBe(`querying the primary
raising the revision
raising the revision: 1 of 2
restoring lease TTLs
Promoted at noon.
Possible loss: any writes that the primary acknowledged but never sent are lost.
  data  as of the old primary's revision 9
  warning: the revision is low

Keep clients away from the old primary. To get a standby again, see docs/4-recover/failback.md.
Promotion complete. Switch clients to the new primary now: b
`);
});

test.each([true, false])(
  'a wait for leases neither delays nor repeats the report (terminal: %s)',
  isTTY => {
    const settling = { ...PROMOTED, ...STEPS[2], complete: false };
    const text = transcript([{}, ...Array(4).fill(settling), PROMOTED], isTTY);
    expect(text).toMatch(/is low.*Switch clients.*their leases: 10 of 1,200/s);
    // A terminal erases the step, so the advice is its last line again.
    expect(text.match(/Switch clients/g)).toHaveLength(isTTY ? 1 : 2);
    expect(text).toMatch(/Switch clients[^\n]*: b\n[^\n]*$/);
    expect(text.match(/Promoted at|are lost|is low/g)).toEqual([
      'Promoted at',
      'are lost',
      'is low',
    ]);
  },
);

const OPENED = { ...PROMOTED, step: 'ending replication' } as const;

test('nothing follows the advice to switch clients if the command ends without news', () => {
  const leases = { watched: 4, alive: 0, revoked: 0, gone: 0, unknown: 0 };
  const last = { ...PROMOTED, step: 'settling leases', seat: 'removed', leases } as const;
  expect(transcript([{}, OPENED, OPENED, last])).toBe(transcript([{}, PROMOTED]));
});

test.each<[Partial<PromotionStatus>, string]>([
  [{ warnings: [...BEGUN.warnings, { text: 'late' }] }, 'warning: late'],
  [{ error: { code: 'INTERNAL', message: 'late' } }, 'INTERNAL: late'],
  [{ leases: { watched: 1, alive: 0, revoked: 1, gone: 0, unknown: 0 } }, 'leases  1 not renewed'],
])('news after the advice to switch clients ends with a reminder: %j', (news, line) => {
  const [, rest] = transcript([OPENED, OPENED, { ...PROMOTED, ...news }]).split('now: b\n');
  expect(rest).toBe(`  ${line}

Switch clients to the new primary if you have not yet done so: b
`);
});

test("a rehearsal's report has only the warnings that its plan lacked", () => {
  const written: string[] = [];
  const screen = { write: (text: string) => written.push(text) };
  const report = new ReportPrinter(screen);
  const planned = { code: 'DEST_REVISION_LOW', text: 'planned' } as const;
  report.printRehearsalPlan({ ...BEGUN, dry_run: true, warnings: [planned] }, screen);
  const started = {
    ...BEGUN,
    ...PROMOTED,
    rehearsal: true,
    warnings: [planned, { text: 'late' }],
  } as const;
  report.printFinal(started, promotionText(started));
  expect(written.join('').match(/planned|late/g)).toEqual(['planned', 'late']);
});

test.each<[string, Partial<PromotionStatus>, string]>([
  ['a repeated promotion', { ...PROMOTED, promoted_before: true }, 'Switch clients'],
  ['an unfinished promotion', { promoted_at: 'noon' }, 'run the same command again'],
  ['a rehearsal', { ...PROMOTED, rehearsal: true }, 'rehearse --end'],
  ['a dry run', { step: 'done', dry_run: true }, 'without --dry-run'],
  ['a refusal', { step: 'refused', ready: false }, 'repeat the command'],
])('%s ends with what to do next', (_, status, advice) => {
  const text = transcript([status]);
  expect(text.split('\n').at(-2)).toContain(advice);
  expect(text.includes('Switch clients')).toBe(advice === 'Switch clients');
});

const ROLES = { primary: 1n, standby: 2n };

test.each([
  [
    closedRecordIssue(ROLES),
    'API servers and run `etcd-syncer promote --confirm-primary=1 --cluster-id=2`. Only',
  ],
  [closedRecordIssue(ROLES, false), 'if this cluster serves Kubernetes, stop all'],
  [alarmIssue('NOSPACE'), 'make sure that the new primary accepts writes'],
])('the last line says what must precede the switch: %#', (issue, advice) => {
  const found: Partial<PromotionStatus> = { ...PROMOTED, destination: 'b', warnings: [issue] };
  const status = found as PromotionStatus;
  for (const isReminder of [false, true]) {
    const line = closingLines(status, isReminder).at(-1);
    expect(line).toContain(advice);
    expect(line).not.toContain('Switch clients');
  }
});

test('an alarm is explained once, and only if it rejects a write during the command', () => {
  const screen = { write: vi.fn() };
  using printer = new PromotionPrinter(screen, { report: new ReportPrinter(screen) });
  const promotion = { step: 'draining', destination: 'b' } as PromotionStatus;
  const counts = ['1', '1', '2', '3'].map(at => {
    printer.explainAlarm({ promotion, last_errors: [{ at, code: 'DEST_NOSPACE', message: '' }] });
    return screen.write.mock.calls.length;
  });
  expect(counts).toEqual([0, 0, 1, 1]);
  expect(screen.write).toHaveBeenCalledWith(expect.stringContaining('--endpoints=b alarm disarm'));
});

test('a migration from ZooKeeper is not sent to the failback guide', () => {
  const screen = { write: vi.fn() };
  const status: Partial<PromotionStatus> = { ...PROMOTED, destination: 'b', warnings: [] };
  const report = new ReportPrinter(screen);
  report.isMigration = true;
  report.printFinal(status as PromotionStatus, []);
  expect(screen.write).toHaveBeenCalledWith(expect.stringMatching(/ZooKeeper.*standby\.md/));
});

test('restarts that are found after the report do not wait for the leases', () => {
  const settling = { ...PROMOTED, ...STEPS[2], complete: false };
  const restarts = predictRestarts(
    { mode: 'mirror' },
    { clients: UNEXAMINED, revisionGap: 0, keys: 0 },
    failoverWith({}),
    0,
  );
  const text = transcript([{}, settling, settling, ...Array(3).fill({ ...settling, restarts })]);
  expect(text).toMatch(/primary now.*restart: .*Switch clients.*their leases: 10 of/s);
  expect(text.match(/restart: /g)).toHaveLength(
    restarts.filter(({ kind }) => kind !== 'proxies').length,
  );
});
