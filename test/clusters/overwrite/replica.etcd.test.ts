// @module-tag ci
// @module-tag data-safety

import { cpSync, renameSync, rmSync, statSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { suggestedCommands } from '../../kit/suggested-commands.ts';
import { command, succeed } from '../../replica/kit/operator.ts';

const UNDO = ['promote', '--undo', '--yes'];
const FAIL_OVER = ['promote', '--accept-loss'];
const REHEARSE = ['rehearse', '--yes'];
const DELETE_OWN_KEYS = ['del', '__etcd_syncer__/', '--prefix'];

async function pairAfter(
  args: readonly string[],
  version: Parameters<typeof binariesFor>[0] = '3.6',
): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({
    programs: await binariesFor(version),
    syncerArgs: ['--after-promote'],
  });
  onTestFinished(() => pair[Symbol.asyncDispose]());
  await pair.source.etcdctl(['put', 'shared', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  await succeed(pair, ...args);
  return pair;
}

async function restart({ syncer }: ReplicaPair, meanwhile: () => unknown): Promise<void> {
  await syncer.kill();
  await meanwhile();
  syncer.start();
  await syncer.until(({ phase }) => phase !== 'starting' && phase !== 'seating');
}

/** Copies the data directory. The result restarts the service on it, like an instance that has slept. */
async function fallAsleep(pair: ReplicaPair): Promise<() => Promise<void>> {
  const { dataDir } = pair.syncer;
  const copy = `${dataDir}-asleep`;
  onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
  await restart(pair, () =>
    cpSync(dataDir, copy, { recursive: true, filter: path => !statSync(path).isSocket() }),
  );
  return () =>
    restart(pair, () => {
      rmSync(dataDir, { recursive: true });
      renameSync(copy, dataDir);
    });
}

async function standbyIdFlag(pair: ReplicaPair): Promise<string> {
  const { plan } = JSON.parse(await succeed(pair, 'promote', '--undo', '--dry-run', '--json'));
  return `--cluster-id=${plan.standby_cluster_id}`;
}

async function expectRefusal(
  pair: ReplicaPair,
  args: readonly string[],
  reason: RegExp,
): Promise<void> {
  const { code, output } = await command(pair, ...args);
  expect(output).toMatch(reason);
  expect(code).not.toBe(0);
}

async function expectOutdated({ syncer }: ReplicaPair): Promise<void> {
  const status = await syncer.until(
    ({ verdict }) => verdict?.text.includes('missed later operations') === true,
  );
  expect(suggestedCommands(status)).toEqual([]);
  expect(status.overview?.primary.state).toBe('unknown');
}

async function missRehearsalEnd(version: Parameters<typeof binariesFor>[0]): Promise<void> {
  const pair = await pairAfter(REHEARSE, version);
  const id = await standbyIdFlag(pair);
  const wake = await fallAsleep(pair);
  const { header } = JSON.parse(await pair.ctl(['del', '', '--from-key', '-w', 'json']));
  await pair.ctl(['compact', String(header.revision)]);
  await succeed(pair, ...FAIL_OVER);
  await pair.ctl(['put', 'shared', '2']);
  await pair.ctl(DELETE_OWN_KEYS);

  await wake();
  await expectOutdated(pair);
  for (const args of [FAIL_OVER, [...UNDO, id], [...UNDO, '--dry-run']])
    await expectRefusal(pair, args, /seeded again/);
  expect(await pair.ctl(['get', 'shared'])).toBe('shared\n2\n');
}

describe('the guard in replica mode', () => {
  test('tells a rehearsal from a later failover without any key', () => missRehearsalEnd('3.6'));
  for (const version of ['3.5', '3.7'] as const)
    nightlyTest('other-release')(`does so on etcd ${version}`, () => missRehearsalEnd(version));
});
