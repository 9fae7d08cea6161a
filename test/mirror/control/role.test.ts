import { describe, expect, test } from 'vitest';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { type AdmissionFacts, admit } from '../../../src/mirror/control/admission.ts';
import {
  type Facts,
  isActive,
  nextRole,
  phaseOf,
  type Role,
} from '../../../src/mirror/control/role.ts';
import { DISK_FULL, FACTS } from '../role-facts.ts';

type Name = Role['name'];

const roleOf = (name: Name) => ({ name, cause: new SyncerError('INTERRUPTED', '') }) as Role;

describe('nextRole', () => {
  test.each<
    [
      Name,
      'done' | 'promoted' | 'writing' | 'halted' | 'resumed' | 'other-active',
      Partial<Facts>,
      Name,
      string?,
    ]
  >([
    ['starting', 'done', {}, 'connecting'],
    ['starting', 'done', { isHa: true }, 'passive'],
    ['passive', 'done', {}, 'connecting'],
    ['passive', 'halted', {}, 'halted'],
    ['halted', 'resumed', {}, 'passive'],
    ['halted', 'done', { promotion: 'overdue' }, 'connecting'],
    ['connecting', 'writing', {}, 'replicating'],
    ['passive', 'writing', {}, 'passive'],
    ['replicating', 'halted', {}, 'replicating'],
    ['replicating', 'resumed', {}, 'replicating'],
    ['replicating', 'promoted', {}, 'promoted'],
    ['promoting', 'promoted', {}, 'promoted'],
    ['promoting', 'done', {}, 'connecting'],
    ['rejoining', 'done', {}, 'connecting'],
    ['paused', 'done', {}, 'starting'],
    ['resetting', 'done', {}, 'starting'],
    ['promoted', 'done', { hasTurned: true, isDeposed: true }, 'starting'],
    ['promoted', 'done', { isDeposed: true }, 'passive'],
    ['replicating', 'promoted', { isStopping: true, hasTurned: true }, 'stopped'],
    ['connecting', 'done', { isDeposed: true, promotion: 'waiting' }, 'passive', 'passive'],
    ['passive', 'other-active', {}, 'passive'],
    ['passive', 'other-active', { promotion: 'overdue' }, 'passive', 'passive'],
    ['passive', 'other-active', { promotion: 'waiting', isPromoteCommand: true }, 'passive'],
  ])('%s, %s with %j: %s', (from, kind, facts, name, refusal) => {
    const next = nextRole(roleOf(from), { kind }, { ...FACTS, ...facts });
    expect([next.role.name, next.refusal, next.report]).toEqual([name, refusal, undefined]);
  });

  const overdue = { promotion: 'overdue' } as const;
  const command = { promotion: 'waiting', isPromoteCommand: true } as const;

  test.each<[Name, ErrorCode, Partial<Facts>, string]>([
    ['replicating', 'DEST_PERMISSION', {}, 'paused, cause'],
    ['replicating', 'DEST_FENCED', {}, 'stopped, cause'],
    ['replicating', 'SOURCE_UNAUTHORISED', {}, 'paused, cause'],
    ['paused', 'SOURCE_UNAUTHORISED', {}, 'stopped, cause'],
    ['replicating', 'SEAT_LEFT', { canRejoin: true }, 'stopped, cause'],
    ['passive', 'HISTORY_SUPERSEDED', {}, 'resetting, cause, reported'],
    ['connecting', 'HISTORY_SUPERSEDED', command, 'stopped, cause'],
    ['replicating', 'LOG_LOST', { canRejoin: true }, 'rejoining, cause, reported'],
    ['rejoining', 'SEAT_REMOVED', { canRejoin: true }, 'paused, cause'],
    ['replicating', 'LOG_LOST', { canRejoin: true, isStopping: true }, 'stopped, reported'],
    ['replicating', 'LOG_LOST', { isStopping: true }, 'stopped, cause'],
    ['replicating', 'DEST_FENCED', { hasTurned: true }, 'starting'],
    ['replicating', 'DEST_FENCED', { isDeposed: true }, 'passive, reported'],
    [
      'connecting',
      'DEST_FENCED',
      { isDeposed: true, ...overdue },
      'passive, reported, refused: passive',
    ],
    // The promotion that interrupted the attempt has been cancelled.
    ['connecting', 'PROMOTE_SOURCE_SILENT', {}, 'connecting'],
    ['starting', 'PROMOTE_SOURCE_SILENT', {}, 'starting'],
    ['connecting', 'PROMOTE_SOURCE_SILENT', { isPromoteCommand: true }, 'stopped, cause'],
    ['connecting', 'PROMOTE_SOURCE_SILENT', overdue, 'promoting, cause'],
    [
      'connecting',
      'PROMOTE_SOURCE_SILENT',
      { ...overdue, hasData: false },
      'connecting, refused: no data',
    ],
    ['starting', 'PROMOTE_SOURCE_SILENT', overdue, 'starting, refused: no data'],
    [
      'connecting',
      'PROMOTE_SOURCE_SILENT',
      { ...command, ...overdue, hasData: false },
      'stopped, cause, refused: no data',
    ],
    // After a lost log, the promotion waits for the next learner.
    ['connecting', 'LOG_LOST', { ...command, canRejoin: true }, 'rejoining, cause, reported'],
    ['connecting', 'SEAT_REMOVED', command, 'promoting, cause'],
    ['connecting', 'SOURCE_UNAUTHORISED', { ...command, hasData: false }, 'stopped, cause'],
    ['connecting', 'DEST_PROMOTED', {}, 'stopped, cause'],
    ['connecting', 'DEST_PROMOTED', { afterPromote: true }, 'promoting, cause'],
    ['connecting', 'DEST_PROMOTED', command, 'promoting, cause'],
    ['promoting', 'DEST_PERMISSION', {}, 'paused, cause'],
  ])('%s, %s with %j: %s', (from, code, facts, expected) => {
    const error = new SyncerError(code, '');
    const { role, report, refusal } = nextRole(
      roleOf(from),
      { kind: 'failed', error },
      { ...FACTS, ...facts },
    );
    const parts = [
      role.name,
      'cause' in role && role.cause === error && 'cause',
      report === error && 'reported',
      refusal && `refused: ${refusal}`,
    ];
    expect(parts.filter(Boolean).join(', ')).toBe(expected);
  });

  test.each([
    ['none', undefined],
    ['waiting', DISK_FULL],
  ] as const)(
    'a full disk pauses replication and leaves no promotion waiting (%s)',
    (promotion, refusal) => {
      const event = { kind: 'failed', error: DISK_FULL } as const;
      expect(nextRole(roleOf('replicating'), event, { ...FACTS, promotion })).toEqual({
        role: { name: 'paused', cause: DISK_FULL, step: 'reading leases' },
        refusal,
      });
    },
  );
});

describe('admit', () => {
  const writer = { name: 'one', url: 'http://one' };

  test.each<[Name, boolean, Partial<AdmissionFacts>, RegExp]>([
    ['replicating', false, { pipeline: 'writing' }, /^run$/],
    ['replicating', true, { pipeline: 'writing', ha: { writer } }, /^run$/],
    ['connecting', true, {}, /^wait$/],
    ['starting', true, { ha: {} }, /^wait$/],
    ['paused', true, {}, /^wait$/],
    ['halted', true, { ha: { halted: 'entry 5' } }, /^wait$/],
    ['connecting', false, {}, /^PROMOTE_SOURCE_SILENT .*--accept-loss/],
    ['connecting', false, { pipeline: 'open' }, /^DEST_UNREACHABLE (?!.*(source|--accept-loss))/],
    ['passive', true, { ha: { writer } }, /^PROMOTE_STANDBY .*one at http:\/\/one/],
    ['starting', true, { ha: { writer } }, /^PROMOTE_STANDBY .*one at/],
    ['passive', true, {}, /^PROMOTE_STANDBY .*no instance is active/],
    ['halted', false, { ha: { halted: 'entry 5' } }, /^PROMOTE_STANDBY .*entry 5.*--accept-loss/],
  ])('%s, acceptLoss=%s with %j: %s', (name, acceptLoss, facts, expected) => {
    const result = admit(
      roleOf(name),
      { acceptLoss },
      { pipeline: 'none', ha: undefined, ...facts },
    );
    expect(typeof result === 'string' ? result : `${result.code} ${result.message}`).toMatch(
      expected,
    );
  });
});

test.each<[Name[], string, string]>([
  [['connecting', 'replicating', 'rejoining', 'promoting', 'promoted'], 'seating', 'stalled'],
  [['passive', 'halted'], 'passive', 'passive'],
  [['starting', 'resetting'], 'starting', 'starting'],
  [['paused', 'stopped'], 'stopped', 'stopped'],
])('the phase of %j is %s, or %s with a stalled pipeline', (names, ...expected) => {
  for (const role of names.map(roleOf))
    expect([phaseOf(role, undefined), phaseOf(role, 'stalled')], role.name).toEqual(expected);
});

describe('during a rehearsal', () => {
  const rehearsing: Role = { name: 'rehearsing' };
  const outcome = (role: Role, request: object): string => {
    const admission = admit(
      role,
      { acceptLoss: false, ...request },
      { pipeline: 'open', ha: undefined },
    );
    return typeof admission === 'string' ? admission : admission.code;
  };

  test.each([
    [{ acceptLoss: true }, 'wait'],
    [{ acceptLoss: true, dryRun: true }, 'run'],
    [{}, 'PROMOTE_UNDER_WAY'],
    [{ acceptLoss: true, rehearsal: true }, 'PROMOTE_UNDER_WAY'],
  ])('%j: %s', (request, expected) => {
    expect(outcome(rehearsing, request)).toBe(expected);
  });

  const facts = { ...FACTS, isRehearsing: true };
  const error = new SyncerError('DEST_UNAUTHORISED', '');

  test('it begins with an event, and has its own phase whatever the pipeline does', () => {
    const { role } = nextRole({ name: 'replicating' }, { kind: 'rehearsal-began' }, facts);
    expect([role, isActive(role), phaseOf(role, 'draining')]).toEqual([
      rehearsing,
      true,
      'rehearsing',
    ]);
  });

  test.each<Name>(['starting', 'passive', 'rejoining', 'promoting'])(
    '%s leads back to it',
    name => {
      expect(nextRole(roleOf(name), { kind: 'done' }, facts).role).toEqual(rehearsing);
    },
  );

  test('it continues after a refused request, and after a discard that has failed', () => {
    const refused = { role: rehearsing, refusal: error };
    expect(nextRole(rehearsing, { kind: 'requested' }, { ...facts, request: error })).toEqual(
      refused,
    );
    expect(nextRole({ name: 'discarding' }, { kind: 'failed', error }, facts)).toMatchObject(
      refused,
    );
  });

  test('a request for one never waits for the source, as a failover does', () => {
    const request = { acceptLoss: true, rehearsal: true };
    expect(outcome({ name: 'connecting' }, request)).toBe('PROMOTE_INCONSISTENT');
  });
});

test.each<[SyncerError, Partial<Facts>, string]>([
  [DISK_FULL, {}, 'waiting for space'],
  [new SyncerError('SOURCE_UNAUTHORISED', ''), {}, 'renewing once'],
  [new SyncerError('SOURCE_UNAUTHORISED', ''), { holdsRegistry: true }, 'waiting to retry'],
  [
    new SyncerError('SOURCE_HISTORY_DIVERGED', ''),
    { holdsRegistry: true },
    'waiting for an operator',
  ],
  [
    new SyncerError('SOURCE_HISTORY_DIVERGED', ''),
    { holdsRegistry: true, isHa: true },
    'waiting to retry',
  ],
])('pause %#', (cause, facts, step) => {
  const paused: Role = { name: 'paused', cause, step: 'reading leases' };
  expect(nextRole(paused, { kind: 'done' }, { ...FACTS, ...facts }).role).toEqual({
    ...paused,
    step,
  });
});
