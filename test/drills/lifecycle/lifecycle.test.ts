import { describe, expect, test } from 'vitest';
import { DESTRUCTIVE_REHEARSAL } from './destructive-rehearsal.ts';
import { FAULTS } from './faults.ts';
import { GATEWAY_FAULT } from './gateway.ts';
import { GatewayAudit } from './gateway-audit.ts';
import { generateLife } from './generate.ts';
import { Ledger } from './ledger.ts';
import { parseLife, printLife } from './life.ts';
import type { StoredKey } from './member.ts';
import { MIRROR_EVENTS } from './mirror-events.ts';
import { NETWORK_FAULTS } from './network-faults.ts';
import { OPERATIONS } from './operations.ts';
import { REHEARSALS } from './rehearsal.ts';
import { actionOf } from './run.ts';
import { SLEEPING_INSTANCES } from './sleeper.ts';

describe.each([
  ['loopback', FAULTS],
  ['sites', [...FAULTS, ...NETWORK_FAULTS]],
] as const)('a life with network=%s', (network, faults) => {
  const lives = Array.from({ length: 400 }, (_, seed) => generateLife(seed, 8, { network }));

  test('depends only on its seed, and can be replayed from its text', () => {
    for (const [seed, life] of lives.entries())
      expect(parseLife(printLife(life))).toEqual(generateLife(seed, 8, { network }));
  });

  test('has the same other steps without a gateway', () => {
    for (const [seed, { steps }] of lives.entries()) {
      const others = steps.filter(({ name }) => name !== GATEWAY_FAULT.name);
      expect(generateLife(seed, 8, { network, gateway: false }).steps).toEqual(others);
    }
  });

  test('has only actions that apply to its conditions', () => {
    for (const { conditions, steps } of lives)
      expect(steps.filter(step => actionOf(step).appliesTo?.(conditions) === false)).toEqual([]);
  });

  test('can reach every action in every phase', () => {
    const reached = new Set(
      lives.flatMap(({ steps }) => steps.map(({ name, phase }) => `${name}@${phase}`)),
    );
    const events = MIRROR_EVENTS.filter(
      ({ name }) => network === 'loopback' || name !== 'moved-address',
    );
    const all = [
      ...OPERATIONS,
      ...REHEARSALS,
      DESTRUCTIVE_REHEARSAL,
      ...SLEEPING_INSTANCES,
      ...faults,
      ...events,
      GATEWAY_FAULT,
    ].flatMap(({ name, phases = [] }) => [undefined, ...phases].map(phase => `${name}@${phase}`));
    expect(all.filter(each => !reached.has(each))).toEqual([]);
  });
});

test.each([{ source: 'watch' }, { scope: 'renamed' }] as const)('%o implies mirror mode', fixed => {
  const modes = Array.from(
    { length: 20 },
    (_, seed) => generateLife(seed, 0, fixed).conditions.mode,
  );
  expect(new Set(modes)).toEqual(new Set(['mirror']));
});

test.each(['a=2', 'cut:primary', 'cut:primary:up', 'switchover@saving'])(
  'a life cannot have %s',
  text => {
    expect(() => parseLife(text).steps.map(actionOf)).toThrow(text);
  },
);

test("the gateway's audit allows a move only with a promotion and a higher epoch", () => {
  const audit = new GatewayAudit();
  const check = (site: 'a' | 'b', epoch: number, isRehearsing = false) =>
    audit.check({ site, epoch, isRehearsing });
  expect(check('a', 0)).toBeUndefined();
  expect(check('b', 5)).toContain('has not been promoted');
  audit.primary = undefined;
  expect(check('b', 5, true)).toContain('rehearsal');
  expect(check('b', 0)).toContain('after a at epoch 0');
  expect(check('b', 5)).toBeUndefined();
  expect(check('a', 4)).toContain('after b at epoch 5');
});

describe('the ledger', () => {
  function stored(key: string, revision: number, version = 1): StoredKey {
    return {
      key: Buffer.from(key),
      value: Buffer.alloc(0),
      lease: '0',
      version: String(version),
      mod_revision: String(revision),
    };
  }

  test('finds a write that was applied twice, or at another revision', async () => {
    const ledger = new Ledger();
    const key = await ledger.record(async () => 5);
    expect(ledger.audit([stored(key, 5)])).toEqual([]);
    expect(ledger.audit([stored(key, 6, 2)])).toEqual([`${key} was applied 2 times`]);
    expect(ledger.audit([stored(key, 6)]).join()).toContain('has revision 6');
  });

  test('lets a failover lose only earlier writes beyond its revision that the standby never had', async () => {
    const ledger = new Ledger();
    const promised = await ledger.record(async () => 5);
    const replicated = await ledger.record(async () => 6);
    const unreplicated = await ledger.record(async () => 7);
    ledger.markReplicated([stored(replicated, 6)]);
    ledger.failOver(5);
    const later = await ledger.record(async () => 8);
    expect(ledger.audit([]).map(text => text.split(',')[0])).toEqual([promised, replicated, later]);
    expect(ledger.lost).toContain(unreplicated);
  });

  test('requires a write to stay once it has survived a failover', async () => {
    const ledger = new Ledger();
    const key = await ledger.record(async () => 7);
    ledger.failOver(5);
    expect(ledger.audit([stored(key, 7)])).toEqual([]);
    expect(ledger.audit([]).join()).toContain('is lost');
  });
});
