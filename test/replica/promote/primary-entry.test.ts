import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { orAborted } from '../../../src/base/util/or-aborted.ts';
import { pause } from '../../../src/base/util/pause.ts';
import { PrimaryStore } from '../../../src/clusters/primary/store.ts';
import type { Context } from '../../../src/config/context.ts';
import { readAtAnyMember } from '../../../src/replica/peer/any-member.ts';
import type { ClientPortsOptions } from '../../../src/replica/peer/client-ports.ts';
import { warnIfClosed } from '../../../src/replica/promote/primary-entry.ts';
import { useFakeClock } from '../../kit/clock.ts';

vi.mock('../../../src/replica/peer/any-member.ts', () => ({
  readAtAnyMember: vi.fn(() => Promise.reject(new Error('too slow'))),
}));

test.each([
  [false, /^$/],
  [true, /^the primary record is closed/],
  [undefined, /^if this cluster serves Kubernetes/],
])('an unread record is inferred from the search for Kubernetes (%s)', async (found, expected) => {
  const context = { logger: pino({ enabled: false }) } as unknown as Context;
  const roles = { primary: 1n, standby: 2n };
  const warnings = await warnIfClosed(context, {} as ClientPortsOptions, roles, {
    mayMislead: true,
    isKubernetes: found,
  });
  expect(warnings.map(({ text }) => text).join()).toMatch(expected);
});

test('an unread record is known to be closed for a revision that is too low', async () => {
  const context = { logger: pino({ enabled: false }) } as unknown as Context;
  const hazards = { mayMislead: true, isKubernetes: false, isBelowSource: true };
  const roles = { primary: 1n, standby: 2n };
  expect(await warnIfClosed(context, {} as ClientPortsOptions, roles, hazards)).toMatchObject([
    { kind: 'record-closed', closed_for: ['revisions'] },
  ]);
});

test.each([
  [500, /^$/],
  [1_500, /^if this cluster serves Kubernetes/],
])(
  'a slow read is awaited only from a member that is reached soon (%i ms)',
  async (ms, expected) => {
    useFakeClock();
    vi.mocked(readAtAnyMember).mockImplementationOnce(async (_, __, read, signal) => {
      await pause(ms, signal);
      return await orAborted(read({} as never), signal);
    });
    vi.spyOn(PrimaryStore.prototype, 'read').mockImplementation(
      () => new Promise(resolve => setTimeout(resolve, 3_000, { isOpen: true } as never)),
    );
    const config = { checkpointPrefix: '/' };
    const context = { config, logger: pino({ enabled: false }) } as unknown as Context;
    const roles = { primary: 1n, standby: 2n };
    const warnings = warnIfClosed(context, {} as ClientPortsOptions, roles, {
      mayMislead: true,
      isKubernetes: undefined,
    });
    await vi.advanceTimersByTimeAsync(5_000);
    expect((await warnings).map(({ text }) => text).join()).toMatch(expected);
  },
);
