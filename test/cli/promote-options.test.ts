import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { findLayers, optionsInEffect, type Target } from '../../src/cli/promote/options.ts';
import { storedFence } from '../../src/cli/promote/stored-fence.ts';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import { type GivenFlags, loadSettings } from '../../src/config/load.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { buildStatus } from '../../src/server/status/build-status.ts';
import { failoverOf } from '../../src/server/status/verdict/failover-answer.ts';
import { until } from '../kit/until.ts';

const logger = createLogger({ level: 'error', format: 'json', destination: process.stderr });
const FENCES = 'fence-command: /bin/true\ndest-fence-command: /bin/false';

/** A pair from a:1 to b:1, with these lines in its file, and in the options of its last start. */
function setUp(lines: string, started = '') {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-options-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const pair = `source-endpoints: a:1\ndest-endpoints: b:1\ndata-dir: ${dir}\n`;
  const config = join(dir, 'pair.yaml');
  writeFileSync(config, pair + lines.replace('DIR', dir), { mode: 0o600 });
  writeFileSync(join(dir, 'last-run.yaml'), pair + started.replace('DIR', dir), { mode: 0o600 });
  const resolve = (known: Partial<Target> = {}, flags: GivenFlags = {}) => {
    const target: Target = { source: 'raft', mode: 'mirror', isReversed: false, ...known };
    const loaded = loadSettings({ config, ...flags }, {});
    const layers = findLayers(loaded, target, logger);
    return {
      options: optionsInEffect(loaded, layers, target),
      fenceFor: (destination: string) =>
        storedFence(layers, target)?.({ destination } as PromotionStatus),
    };
  };
  return { dir, resolve };
}

test('a flag overrides the file, which overrides the service', () => {
  const { resolve } = setUp('lease-grace: 1m\nskip-compaction: false\nkeep-watches: true');
  const ofService = { lease_grace: 5, skip_compaction: true, bump_limit: 9 };
  expect(resolve({ ofService }, { leaseGrace: '0' }).options).toEqual({
    lease_grace: 0,
    skip_compaction: false,
    bump_limit: 9,
  });
});

test("a stopped service's flags still count, but its fence only if no other user could have set it", () => {
  const { dir, resolve } = setUp('', `lease-grace: 5\n${FENCES}`);
  expect([resolve().options.lease_grace, resolve().fenceFor('b:1')]).toEqual([5, '/bin/true']);
  chmodSync(join(dir, 'last-run.yaml'), 0o666);
  expect(() => resolve().fenceFor('b:1')).toThrow('another user can change');
});

test('the prefixes of the grace get their old names back in a reversed pair', () => {
  const { resolve } = setUp('prefix: /app/\ndest-prefix: /copy/\nlease-grace-prefix: /copy/rpc/');
  expect(resolve({ isReversed: true }).options.lease_grace_prefix).toEqual(['/app/rpc/']);
});

test.each([
  [false, 'b:1', '/bin/true'],
  [true, 'a:1', '/bin/false'],
  [true, 'alias:1', '/bin/false'],
  [undefined, 'a:1', '/bin/false'],
])('reversed: %s, promoting %s runs %s', (isReversed, standby, program) => {
  const { fenceFor } = setUp(FENCES).resolve({ isReversed }, { destEndpoints: standby });
  expect(fenceFor(standby)).toBe(program);
});

test.each([
  [false, 'a:1'],
  [true, 'b:1'],
  [undefined, 'alias:1'],
])('reversed: %s, promoting %s leaves the fence in doubt', (isReversed, standby) => {
  expect(() => setUp(FENCES).resolve({ isReversed }).fenceFor(standby)).toThrow('might fence');
});

test("a reversed pair does not fall back on the first source's program", () => {
  const { resolve } = setUp('fence-command: /bin/true');
  expect(resolve({ isReversed: true }).fenceFor('a:1')).toBeUndefined();
});

test.runIf(process.getuid?.() === 0).each(['pair.yaml', 'bin', 'bin/fence'])(
  'root runs nothing if others can write %s',
  path => {
    const { dir, resolve } = setUp('fence-command: DIR/link');
    mkdirSync(join(dir, 'bin'), 0o755);
    writeFileSync(join(dir, 'bin/fence'), '', { mode: 0o755 });
    symlinkSync('bin/fence', join(dir, 'link'));
    expect(resolve().fenceFor('b:1')).toBe(join(dir, 'link'));
    chmodSync(join(dir, path), 0o775);
    expect(() => resolve().fenceFor('b:1')).toThrow('another user can change');
  },
);

test('the service refuses a fence command that depends on the working directory', () => {
  expect(() => refuseUnsafeOptions(loadSettings({ fenceCommand: './x' }, {}))).toThrow('absolute');
});

test.each([
  [10, 'yes'],
  [10_000_000, 'unknown'],
])('with a stored --bump-revision=%d, "can fail over" is %s', (bump_margin, answer) => {
  const status = {
    ...buildStatus('replicating', 1, [], undefined, { mode: 'mirror', source: 'raft' }),
    promotion_options: { bump_margin },
  };
  expect(failoverOf(status, { answer: 'yes' }).answer).toBe(answer);
});

test("an edit counts if the command has no file, but reaches the service's socket", async () => {
  const { dir, resolve } = setUp('skip-compaction: true', 'config: DIR/pair.yaml');
  const changedMs = (name: string) => statSync(join(dir, name)).ctimeMs;
  await until(() => {
    chmodSync(join(dir, 'pair.yaml'), 0o600);
    return changedMs('pair.yaml') > changedMs('last-run.yaml');
  }, 'the edit to be newer');
  const optionsOf = (isAtSocket: boolean) =>
    resolve({ ofService: {}, isAtSocket }, { config: undefined, dataDir: dir }).options;
  expect([true, false].map(optionsOf)).toEqual([{ skip_compaction: true }, {}]);
});
