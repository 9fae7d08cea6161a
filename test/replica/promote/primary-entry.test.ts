import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import type { Context } from '../../../src/config/context.ts';
import type { ClientPortsOptions } from '../../../src/replica/peer/client-ports.ts';
import { warnIfClosed } from '../../../src/replica/promote/primary-entry.ts';

vi.mock('../../../src/replica/peer/any-member.ts', () => ({
  readAtAnyMember: () => Promise.reject(new Error('too slow')),
}));

test.each([
  [false, /^$/],
  [true, /^the primary record is closed/],
  [undefined, /^if this cluster serves Kubernetes/],
])('an unread record is inferred from the search for Kubernetes (%s)', async (found, expected) => {
  const context = { logger: pino({ enabled: false }) } as unknown as Context;
  const roles = { primary: 1n, standby: 2n };
  const warnings = await warnIfClosed(context, {} as ClientPortsOptions, roles, found);
  expect(warnings.join()).toMatch(expected);
});
