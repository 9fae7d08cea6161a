// @module-tag ci

import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  listCommands,
  listRoutes,
  type OptionSurface,
  type Routes,
  readDeploySurface,
  readDocumentedSurface,
  readStatusSurface,
} from '../scripts/surface.ts';
// Written by scripts/list-surface.ts.
import released from '../testdata/surface.json' with { type: 'json' };
import { MAIN } from './kit/main-file.ts';
import { UpgradeSteps } from './kit/upgrade-steps.ts';

const ROOT = join(import.meta.dirname, '..');
const documented = readDocumentedSurface(ROOT);
const deploy = readDeploySurface(ROOT);
const steps = new UpgradeSteps();

/** Names whose default or effect was changed on purpose since the release, each with its reason. */
const CHANGED: readonly string[] = [];

/** Describes each entry of `before` that still exists, but is no longer compatible. */
function changed<Value>(
  before: Readonly<Record<string, Value>>,
  now: Readonly<Record<string, Value>>,
  isCompatible: (before: Value, now: Value) => boolean = Object.is,
): string[] {
  return Object.entries(before).flatMap(([name, value]) => {
    const today = now[name];
    if (today === undefined || CHANGED.includes(name) || isCompatible(value, today)) return [];
    return [`${name}: ${JSON.stringify(value)}, now ${JSON.stringify(today)}`];
  });
}

const { keys } = Object;
const words = (text: string): string[] => text.split(/[^\w-]+/).filter(Boolean);
const missing = (before: readonly string[], now: readonly string[]): string[] =>
  before.filter(one => !now.includes(one));
const hasAllWords = (before: string, now: string): boolean =>
  missing(words(before), words(now)).length === 0;

describe(`each name of release ${released.commit} is kept, or has an upgrade step in the changelog`, () => {
  test('options, with their defaults and commands', () => {
    const { options } = documented;
    const unexplained = steps.unexplained(keys(released.options), keys(options));
    expect(unexplained.filter(key => !steps.mention(`--${key}`))).toEqual([]);

    const commands = Object.values(options).flatMap(option => words(option.commands));
    const isCompatible = (before: OptionSurface, now: OptionSurface): boolean =>
      before.default === now.default &&
      missing(words(before.commands), words(now.commands)).every(one => !commands.includes(one));
    expect(changed(released.options, options, isCompatible)).toEqual([]);
  });

  test('environment variables', () => {
    expect(steps.unexplained(released.variables, documented.variables)).toEqual([]);
  });

  test('error codes, with their effects and exit codes', () => {
    expect(steps.unexplained(keys(released.errors), keys(documented.errors))).toEqual([]);
    expect(changed(released.errors, documented.errors)).toEqual([]);
  });

  test('metrics, with their kinds and labels', () => {
    expect(steps.unexplained(keys(released.metrics), keys(documented.metrics))).toEqual([]);
    expect(changed(released.metrics, documented.metrics, hasAllWords)).toEqual([]);
  });

  test('Helm values, with their defaults', () => {
    expect(steps.unexplainedPaths(keys(released.helmValues), keys(deploy.helmValues))).toEqual([]);
    expect(changed(released.helmValues, deploy.helmValues)).toEqual([]);
  });

  test('alerts', () => {
    expect(steps.unexplained(released.alerts, deploy.alerts)).toEqual([]);
  });

  test('commands, with their flags and exit codes', async () => {
    const commands = await listCommands(MAIN);
    const allFlags = Object.values(commands).flatMap(({ flags }) => flags);
    const losses = Object.entries(released.commands).flatMap(([name, { flags, exitCodes }]) => {
      const now = commands[name];
      if (now === undefined) return steps.mention(name) ? [] : [name];
      // A flag that other commands still have may be in any step, so its own must name the command.
      const unexplained = missing(flags, now.flags).filter(flag =>
        allFlags.includes(flag) ? !steps.mention(name, flag) : !steps.mention(flag),
      );
      return [...unexplained, ...missing(exitCodes, now.exitCodes)].map(one => `${name}: ${one}`);
    });
    expect(losses).toEqual([]);
  }, 300_000);

  test('HTTP routes of every configuration, and of the gateway', async () => {
    const routes = await listRoutes(MAIN);
    const allPaths = Object.values(routes).flatMap(keys);
    // Only instances call the paths under /ha/, so a configuration may drop one that it never uses.
    const isStillInternal = (path: string): boolean =>
      path.startsWith('/ha/') && allPaths.includes(path);
    const losses = Object.entries<Routes>(released.routes).flatMap(([name, before]) => {
      const now = routes[name] ?? {};
      const gone = steps.unexplained(keys(before), keys(now)).filter(one => !isStillInternal(one));
      return [...gone, ...changed(before, now, hasAllWords)].map(loss => `${name}: ${loss}`);
    });
    expect(losses).toEqual([]);
  }, 120_000);

  test("phases, roles, and fields of the service's and the gateway's /status", () => {
    const now = readStatusSurface(ROOT);
    expect(steps.unexplained(released.phases, now.phases)).toEqual([]);
    expect(steps.unexplained(released.roles, now.roles)).toEqual([]);
    expect(steps.unexplainedPaths(released.status, now.status)).toEqual([]);
    expect(steps.unexplainedPaths(released.gatewayStatus, now.gatewayStatus)).toEqual([]);
  }, 120_000);
});

describe('a name that is gone', () => {
  const changelog = [
    '# Changelog',
    '## Unreleased',
    '### When you upgrade',
    '- Remove `--color`, `LOG_FULL_SOON` and `lag.bytes`. PLAIN_TEXT and `ha` stay. `tls` is gone.',
    '### New',
    '- `IN_OTHER_PART`',
    `## ${released.version}`,
    '### When you upgrade',
    '- `IN_OLD_RELEASE`',
  ].join('\n');
  const example = new UpgradeSteps(changelog);

  test('passes with an upgrade step', () => {
    expect(example.unexplained(['--color', 'LOG_FULL_SOON', 'KEPT'], ['KEPT'])).toEqual([]);
  });

  test.each(['ABSENT', 'LOG_FULL', 'bytes', 'PLAIN_TEXT', 'IN_OTHER_PART', 'IN_OLD_RELEASE'])(
    'fails without one: %s',
    name => {
      expect(example.unexplained([name], [])).toEqual([name]);
    },
  );

  test("is covered by its object's step only if that object is gone too", () => {
    const before = ['tls.peer.secret', 'lag.bytes', 'ha.role', 'ha.takeovers'];
    expect(example.unexplainedPaths(before, ['ha.takeovers'])).toEqual(['ha.role']);
  });
});
