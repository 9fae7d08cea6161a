import { expect, test } from 'vitest';
import { endText } from '../../../src/cli/switchover/report.ts';
import { findSwitchoverRestarts } from '../../../src/server/restarts/facts.ts';
import type { SwitchoverCheck } from '../../../src/status/switchover-status.ts';
import { UNEXAMINED } from '../../../src/server/restarts/client-watch.ts';
import { printed } from '../../kit/printed.ts';

test.each([
  ['none', 0],
  ['jwt', 0],
  ['simple', 1],
] as const)('with tokens of kind %s, a switchover names %i restarts', (tokenKind, count) => {
  const restarts = findSwitchoverRestarts({
    ...UNEXAMINED,
    tokenKind,
    tokenTrial: 'accepted',
    applications: ['Vault'],
  });
  const plan = {
    source: {},
    standby: { client_urls: ['b'] },
    restarts,
  } as unknown as SwitchoverCheck;
  const text = printed(endText({ outcome: 'completed', from: 'a', to: 'b', plan }));
  expect(text.match(/^ +restart/gm) ?? []).toHaveLength(count);
});
