import { expect, test } from 'vitest';
import { type Duty, NO_DUTY, nextDuty } from '../../src/archive/beside/duty.ts';
import type { PairFacts } from '../../src/server/companion.ts';

const [A, B] = [0xan, 0xbn];
const OPTIONS = { source: 'raft', ha: false, archive: '/archive' } as const;
const RECORD = { primary: B, standby: A, epoch: 1, cause: 'promotion', isOpen: true } as const;

const FOLLOWING: PairFacts = {
  situation: 'following',
  primary: 'source',
  reversals: 0,
  clusterIds: { source: A, destination: B },
  stage: '',
  oldSource: undefined,
  ha: undefined,
  history: undefined,
  named: undefined,
};
const CONNECTING = { clusterIds: { source: A, destination: undefined } };
const PROMOTED = {
  situation: 'promoted',
  named: { primary: 'destination', record: RECORD },
} as const;

function after(steps: readonly Partial<PairFacts>[], options: object = {}): Duty {
  return steps.reduce<Duty>(
    (duty, step) => nextDuty(duty, { ...FOLLOWING, ...step }, { ...OPTIONS, ...options }),
    NO_DUTY,
  );
}

function historyOf(cluster_id: string): PairFacts['history'] {
  const window = { timeline: 1, cluster_id, from_revision: 1, from: '', to: '' };
  return { retention_seconds: 1, bytes: 0, limit_bytes: 0, windows: [window] };
}

test("the source counts as the other cluster's successor only once that is its standby", () => {
  expect(after([{}]).primary).toMatchObject({ clusterId: A, predecessors: [B] });
  const connecting = after([{ ...CONNECTING, history: historyOf('a') }]);
  expect(connecting.primary).toMatchObject({ clusterId: A, predecessors: [] });
});

test('a start after a failover does not take the old primary for the primary', () => {
  for (const history of [undefined, historyOf('b')])
    expect(after([{ ...CONNECTING, history }], { source: 'watch' })).toEqual({
      primary: undefined,
      recorder: 'none',
      ships: 'yes',
    });
});

test('the destination is recorded only once the primary record names it', () => {
  expect(after([{}, { situation: 'rehearsing' }]).primary?.clusterId).toBe(A);
  expect(after([{}, { situation: 'changing' }]).primary?.clusterId).toBe(A);
  expect(after([{}, { situation: 'promoted' }])).toMatchObject({ recorder: 'none' });
  expect(after([{}, PROMOTED])).toMatchObject({
    primary: { clusterId: B, side: 'destination', predecessors: [A] },
    recorder: 'watch',
  });
});

test('an undo, a failback by another service, or the lack of an archive ends the watch', () => {
  expect(after([PROMOTED, { situation: 'changing' }]).recorder).toBe('none');
  expect(after([PROMOTED, { situation: 'superseded' }])).toEqual(NO_DUTY);
  expect(after([PROMOTED], { source: 'watch', archive: undefined }).recorder).toBe('none');
});

test.each([
  ['writer', {}, 'yes'],
  ['passive', { situation: 'passive' }, 'no'],
  ['writer', PROMOTED, 'yes'],
  ['passive', PROMOTED, 'if-silent'],
] as const)('under --ha, whether a %s instance ships (case %#)', (role, facts, ships) => {
  const ha = { role, replica: 's0', takeovers: 0 };
  expect(after([{ ...facts, ha }], { ha: true }).ships).toBe(ships);
});
