// @module-tag ci

import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { FieldsOf } from '../scripts/fields-of.ts';
import {
  listCommands,
  listRoutes,
  type Routes,
  readDeploySurface,
  readDocumentedSurface,
} from '../scripts/surface.ts';
import type { GatewayStatus } from '../src/gateway/status.ts';
import type { Status } from '../src/server/status/status.ts';
// Written by scripts/list-surface.ts.
import released from '../testdata/surface.json' with { type: 'json' };
import { MAIN } from './kit/main-file.ts';

const ROOT = join(import.meta.dirname, '..');
const documented = readDocumentedSurface(ROOT);
const deploy = readDeploySurface(ROOT);

/** Names whose default or effect was changed on purpose since the release, each with its reason. They must still exist. */
const CHANGED: readonly string[] = [];

/** Describes each entry of `before` that is missing now, or is no longer compatible. */
function lost<Value>(
  before: Readonly<Record<string, Value>>,
  now: Readonly<Record<string, Value>>,
  isCompatible: (before: Value, now: Value) => boolean = Object.is,
): string[] {
  return Object.entries(before).flatMap(([name, value]) => {
    const today = now[name];
    if (today !== undefined && (CHANGED.includes(name) || isCompatible(value, today))) return [];
    return [`${name}: ${JSON.stringify(value)}, now ${JSON.stringify(today)}`];
  });
}

const words = (text: string): string[] => text.split(/\W+/).filter(Boolean);
const missing = (before: readonly string[], now: readonly string[]): string[] =>
  before.filter(one => !now.includes(one));
const hasAllWords = (before: string, now: string): boolean =>
  missing(words(before), words(now)).length === 0;

describe(`the surface of release ${released.commit} is kept`, () => {
  test('options, as flags and configuration keys, with their defaults', () => {
    expect(
      lost(
        released.options,
        documented.options,
        (before, now) =>
          before.default === now.default && hasAllWords(before.commands, now.commands),
      ),
    ).toEqual([]);
  });

  test('environment variables', () => {
    expect(missing(released.variables, documented.variables)).toEqual([]);
  });

  test('error codes, with their effects and exit codes', () => {
    expect(lost(released.errors, documented.errors)).toEqual([]);
  });

  test('metrics, with their kinds and labels', () => {
    expect(lost(released.metrics, documented.metrics, hasAllWords)).toEqual([]);
  });

  test('Helm values, with their defaults', () => {
    expect(lost(released.helmValues, deploy.helmValues)).toEqual([]);
  });

  test('alert names', () => {
    expect(missing(released.alerts, deploy.alerts)).toEqual([]);
  });

  test('commands, with their flags and exit codes', async () => {
    const commands = await listCommands(MAIN);
    const losses = Object.entries(released.commands).flatMap(([name, { flags, exitCodes }]) => {
      const now = commands[name];
      if (now === undefined) return [name];
      const gone = [...missing(flags, now.flags), ...missing(exitCodes, now.exitCodes)];
      return gone.map(item => `${name}: ${item}`);
    });
    expect(losses).toEqual([]);
  }, 300_000);

  test('HTTP routes of every configuration, and of the gateway', async () => {
    const routes = await listRoutes(MAIN);
    const losses = Object.entries<Routes>(released.routes).flatMap(([name, before]) =>
      lost(before, routes[name] ?? {}, hasAllWords).map(loss => `${name}: ${loss}`),
    );
    expect(losses).toEqual([]);
  }, 120_000);

  test("fields of the service's and the gateway's /status", () => {
    // Checked by `npm run typecheck`, whose error names the missing fields.
    type Missing =
      | Exclude<keyof typeof released.status, FieldsOf<Status>>
      | Exclude<keyof typeof released.gatewayStatus, FieldsOf<GatewayStatus>>;
    const gone: [Missing] extends [never] ? 'nothing' : Missing = 'nothing';
    expect(gone).toBe('nothing');
  });
});
