import { expect, test } from 'vitest';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import type { Event, Facts } from '../../../src/mirror/control/role.ts';
import { type Outcome, RoleLoop } from '../../../src/mirror/control/role-loop.ts';
import { FACTS } from '../role-facts.ts';

/** What happens during one role. */
interface Step {
  readonly facts?: Partial<Facts>;
  readonly event?: Event;
  readonly fails?: ErrorCode;
  /** The facts that only the investigation of the failure reveals. */
  readonly finds?: Partial<Facts>;
  readonly result?: Outcome;
}

/** Returns one line for each role, with the calls that followed. The process stops after the last step. */
async function trace(steps: readonly Step[]): Promise<string[]> {
  const lines: string[] = [];
  const note = (call: string): void => void lines.push(`${lines.pop()}, ${call}`);
  let facts = FACTS;
  let step: Step = {};
  const loop: RoleLoop = new RoleLoop({
    perform: async ({ name }, notify) => {
      step = steps[lines.length] ?? { facts: { isStopping: true } };
      lines.push(name);
      facts = { ...facts, ...step.facts };
      if (step.event) notify(step.event);
      if (loop.role.name !== name) note(`now ${loop.role.name}`);
      if (step.fails) throw new SyncerError(step.fails, '');
      return step.result ?? 'done';
    },
    investigate: async () => {
      await Promise.resolve();
      facts = { ...facts, ...step.finds };
    },
    interrupt: () => note('interrupt'),
    facts: () => facts,
    refuse: (reason, cause) => {
      facts = { ...facts, promotion: 'none' };
      note(`refuse ${reason}${cause ? ` after ${cause.code}` : ''}`);
    },
    report: ({ code }) => note(`report ${code}`),
    deactivate: async () => {
      facts = { ...facts, isDeposed: false };
      note('deactivate');
    },
    leaveElection: async () => note('leave'),
  });
  await loop.run().catch(({ code }: SyncerError) => note(`exit ${code}`));
  return lines;
}

const HA: Step = { facts: { isHa: true } };
const END = 'deactivate, leave';

test.each<[string, Step[], string[]]>([
  [
    'a promotion keeps the session until the process stops',
    [{}, { event: { kind: 'writing' }, result: 'promoted' }],
    ['starting', 'connecting, now replicating', `promoted, ${END}`],
  ],
  [
    'a queued failover is refused as soon as another instance is found active',
    [HA, { facts: { promotion: 'overdue' }, event: { kind: 'other-active' } }],
    ['starting, deactivate', 'passive, refuse passive', `connecting, ${END}`],
  ],
  [
    'the service stays up after it refuses a failover for lack of data',
    [{}, { facts: { promotion: 'overdue', hasData: false }, fails: 'PROMOTE_SOURCE_SILENT' }],
    ['starting', 'connecting, refuse no data after PROMOTE_SOURCE_SILENT', `connecting, ${END}`],
  ],
  [
    'a failover uses the data that the failed attempt has stored',
    [
      {},
      {
        facts: { promotion: 'overdue', hasData: false },
        fails: 'SOURCE_UNAUTHORISED',
        finds: { hasData: true },
      },
    ],
    ['starting', 'connecting', `promoting, ${END}`],
  ],
  [
    'a deposed instance closes its session and stays in the election',
    [HA, {}, { fails: 'DEST_FENCED', finds: { isDeposed: true } }],
    [
      'starting, deactivate',
      'passive',
      'connecting, report DEST_FENCED, deactivate',
      `passive, ${END}`,
    ],
  ],
  [
    'everything is released before a pause, and a failed pause ends the process',
    [{}, { fails: 'SOURCE_UNAUTHORISED' }, { fails: 'SOURCE_UNAUTHORISED' }],
    ['starting', `connecting, ${END}`, `paused, ${END}, exit SOURCE_UNAUTHORISED`],
  ],
  [
    'a failback releases everything and starts again',
    [{}, { result: 'promoted' }, { facts: { hasTurned: true } }],
    ['starting', 'connecting', `promoted, ${END}`, `starting, ${END}`],
  ],
  [
    'a failure that a new learner would repair does not turn a stop into an error',
    [{}, { facts: { isStopping: true, canRejoin: true }, fails: 'LOG_LOST' }],
    ['starting', `connecting, report LOG_LOST, ${END}`],
  ],
  [
    'a rehearsal keeps the session from its start to its undo',
    [
      {},
      { facts: { isRehearsing: true } },
      { facts: { isRehearsing: false }, result: 'rehearsal-ended' },
    ],
    ['starting', 'connecting', 'rehearsing', `connecting, ${END}`],
  ],
  [
    'a failover discards the rehearsal before it promotes without the source',
    [
      { facts: { isRehearsing: true } },
      { facts: { promotion: 'overdue', request: 'failover' }, fails: 'PROMOTE_SOURCE_SILENT' },
      { facts: { isRehearsing: false } },
      { fails: 'PROMOTE_SOURCE_SILENT' },
    ],
    ['starting', 'rehearsing', 'discarding', 'connecting', `promoting, ${END}`],
  ],
  [
    'an undo interrupts the promotion, and starts again',
    [{}, { result: 'promoted' }, { event: { kind: 'undone' }, fails: 'INTERRUPTED' }],
    ['starting', 'connecting', `promoted, interrupt, now undone, ${END}`, `starting, ${END}`],
  ],
  [
    'a pause without a registry renews the leases once, and exits with its cause',
    [{}, { fails: 'SOURCE_UNAUTHORISED' }, {}, {}],
    [
      'starting',
      `connecting, ${END}`,
      `paused, ${END}`,
      `paused, ${END}, exit SOURCE_UNAUTHORISED`,
    ],
  ],
])('%s', async (_, steps, expected) => {
  expect(await trace(steps)).toEqual(expected);
});

test("a stop rejects with the signal's own reason", async () => {
  const nothing = async (): Promise<void> => undefined;
  const loop = new RoleLoop({
    perform: () => Promise.reject('SIGTERM'),
    facts: () => ({ ...FACTS, isStopping: true }),
    investigate: nothing,
    interrupt: nothing,
    refuse: nothing,
    report: nothing,
    deactivate: nothing,
    leaveElection: nothing,
  });
  await expect(loop.run()).rejects.toBe('SIGTERM');
});
