import { expect, test, vi } from 'vitest';
import type { Logger } from '../../src/base/logger.ts';
import { PromotionPrinter } from '../../src/cli/promote/promotion-printer.ts';
import { completionText } from '../../src/cli/promote/report.ts';
import { currentTasks, ServiceTasks } from '../../src/cli/terminal/progress.ts';
import type { PromotionStatus } from '../../src/server/promotion/types.ts';
import { useFakeClock } from '../kit/clock.ts';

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
  using steps = new PromotionPrinter(screen, { info } as unknown as Logger);
  for (const [i, status] of STEPS.entries())
    steps.show({ warnings, ...status } as PromotionStatus, i * 1_000);
  return { text: screen.text.replaceAll('\u001b[K', ''), lines };
}

test('a terminal shows each finished step and when clients can switch', () => {
  const { text, lines } = render(true);
  // Only the text after the last carriage return of a line stays visible.
  expect(text.split('\n').map(line => line.split('\r').at(-1))).toEqual([
    '✓ asking the source, 1.0 s',
    '✓ raising the revision, 1.0 s',
    'Promotion complete. Switch clients to the destination now.',
    '✓ settling leases, 1.0 s',
    '',
  ]);
  expect(text).toContain('raising the revision: 5,000 of 10,000, 2 s left');
  expect(text).toContain('settling leases: 10 of 1,200');
  expect(lines).toEqual([]);
});

test('steps are logged when the output is not a terminal', () => {
  const { text, lines } = render(false);
  expect(text).toBe('Promotion complete. Switch clients to the destination now.\n');
  expect(lines).toEqual(STEPS.map(({ step }) => step));
});

test('warnings are printed before clients are told to switch', () => {
  const { text } = render(false, [{ code: 'DEST_REVISION_LOW', text: 'the revision is low' }]);
  expect(text.split('\n')).toEqual([
    'Before you switch clients:',
    expect.stringContaining('the revision is low'),
    'Promotion complete. Switch clients to the destination now.',
    '',
  ]);
});

test.each([{ destination: 'a,b,c' }, { destination: 'peers', client_urls: ['a', 'b', 'c'] }])(
  'the last line names the members that do not serve, and the other endpoints of %j',
  urls => {
    const not_serving = [{ name: 'm2', client_urls: ['b'] }];
    const status: Partial<PromotionStatus> = { ...urls, warnings: [], not_serving };
    expect(completionText(status as PromotionStatus)).toBe(
      'Promoted, but member m2 does not serve. Switch clients to the destination now, using only a,c.',
    );
  },
);

test('a blocker after the end of replication is printed once', () => {
  const written: string[] = [];
  const screen = { write: (text: string) => void written.push(text) };
  using printer = new PromotionPrinter(screen, { info: () => undefined } as unknown as Logger);
  for (const hindrances of [[], [{ text: 'no leader' }], [{ text: 'no leader' }]]) {
    const status: Partial<PromotionStatus> = { step: 'ending replication', hindrances };
    printer.show(status as PromotionStatus);
  }
  expect(written).toEqual(['no leader\n']);
});

test("a failover that ends a rehearsal says so, and shows the service's figures", () => {
  const written: string[] = [];
  const screen = { isTTY: true, write: (text: string) => void written.push(text) };
  using printer = new PromotionPrinter(screen, {} as Logger);
  using service = new ServiceTasks();
  const task = { step: 'sending', detail: '4 s left', seconds: 4, seconds_left: 4 };
  service.update({ tasks: [{ ...task, done: 1, total: 2 }] });
  printer.show({ step: 'asking the source', ends_rehearsal: true } as PromotionStatus, 0);
  printer.show({ step: 'draining' } as PromotionStatus, 8_000);
  expect(written[0]).toContain('[#####-----] sending: 4 s left');
  expect(written[1]).toContain('✓ ending the rehearsal, 8.0 s');
});

test('a step is no longer reported as running once clients can switch', async () => {
  useFakeClock();
  using steps = new PromotionPrinter({ isTTY: true, write: () => true }, {} as Logger);
  const status = { step: 'ending replication', warnings: [], hindrances: [] };
  steps.show(status as unknown as PromotionStatus);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(currentTasks()).toHaveLength(1);
  steps.show({ ...status, complete: false } as unknown as PromotionStatus);
  expect(currentTasks()).toEqual([]);
});
