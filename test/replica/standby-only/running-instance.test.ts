import { expect, test } from 'vitest';
import { undecided } from '../../../src/status/failover-status.ts';
import { canFailOverRehearsal } from '../../../src/replica/standby-only/running-instance.ts';
import { recorded } from '../../server/status/recorded-states.ts';

test("--standby-only defers only to this standby's rehearsing service, if it can fail over", () => {
  const { status } = recorded('replica', 'rehearsing');
  const standby = BigInt(`0x${status.destination.cluster_id}`);
  expect(canFailOverRehearsal(status, standby)).toBe(true);
  expect(canFailOverRehearsal(status, standby + 1n)).toBe(false);
  expect(canFailOverRehearsal({ ...status, phase: 'promoted' }, standby)).toBe(false);
  expect(canFailOverRehearsal({ ...status, failover: undecided('starting') }, standby)).toBe(false);
});
