// @module-tag ci
// @module-tag data-safety

import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { required } from '../../../src/base/util/required.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { freePortRange } from '../../kit/ports.ts';
import { outputOf, Program } from '../../kit/program.ts';
import { Resources } from '../../kit/resources.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { BUMP, backUp, restoredWith } from '../../replication/recoveries.ts';
import { programs, run } from '../../replication/rehearsal-kit.ts';
import { FAIL_OVER, FOLLOW, NEWER } from './restored-pair.ts';

/* Invariant 34 while the configured destination is the primary, and the configuration is unchanged. */

const PUT_BACK = /`etcd-syncer (undo --saved=[^`]*)`/;
const SETTLE_MS = 90_000;

interface Row {
  readonly mode: 'mirror' | 'replica';
  readonly reversal: 'failback' | 'switchover';
  readonly restore: 'plain' | 'bumped';
  readonly directory: 'lost' | 'intact';
}

const TITLE = '$mode after a $reversal, $restore restore, directory $directory';

test.each<Row>([{ mode: 'replica', reversal: 'switchover', restore: 'bumped', directory: 'lost' }])(
  `the operator follows the primary: ${TITLE}`,
  async row => {
    await using resources = new Resources();
    const { primary, standby, syncer, status, advice } = await stopAfterRestore(resources, row);
    const confirmation = row.mode === 'replica' ? ['--yes'] : [];
    await outputOf([...commandIn(advice, FOLLOW), ...confirmation]);
    syncer.start();
    await syncer.until(({ phase, saves }) => phase === 'replicating' && saves !== undefined);
    await expect.poll(() => dataAt(standby)).toEqual(await dataAt(primary));

    await outputOf([...commandIn(await status('--verbose'), PUT_BACK), '--apply']);
    expect(await dataAt(primary)).toEqual(NEWER);
    await expect.poll(() => dataAt(standby)).toEqual(NEWER);
  },
);

test.each<Row>([{ mode: 'mirror', reversal: 'failback', restore: 'bumped', directory: 'lost' }])(
  `the operator fails over: ${TITLE}`,
  async row => {
    await using resources = new Resources();
    const { primary, standby, syncer, config, advice } = await stopAfterRestore(resources, row);
    await primary.members[0]?.stop('SIGKILL');
    await outputOf([...commandIn(advice, FAIL_OVER), '--yes']);
    await run(standby, 'put /written 1');
    expect(await dataAt(standby)).toEqual(NEWER);
    syncer.start();
    await syncer.until(({ phase }) => phase === 'promoted');

    primary.members[0]?.start();
    await primary.ready();
    await outputOf(['failback', '--yes', config]);
    await expect.poll(() => dataAt(primary)).toEqual(NEWER);
  },
);

/** Reverses a pair, makes its primary lose writes, and expects the service to stop for the operator. */
async function stopAfterRestore(resources: Resources, row: Row) {
  const [standby, primary] = await EtcdCluster.startBoth({ programs }, { programs });
  resources.use(standby);
  resources.use(primary);
  const file = join(dirname(required(standby.members[0], 'a member').dataDir), 'config.yaml');
  const config = `--config=${file}`;
  const peerUrl = `http://127.0.0.1:${await freePortRange(13)}`;
  const syncer = resources.use(await Syncer.create([config], { peerUrl }));
  const options = {
    mode: row.mode,
    'source-endpoints': standby.endpoints,
    'dest-endpoints': primary.endpoints,
    'data-dir': syncer.dataDir,
    'http-listen': syncer.httpListen,
    'listen-peer-urls': peerUrl,
    'after-promote': true,
    join: true,
  };
  writeFileSync(file, JSON.stringify(options));
  const status = async (...flags: string[]): Promise<string> => {
    await using program = new Program(['status', config, ...flags]);
    await program.exited();
    return program.stdout + program.stderr;
  };

  await run(standby, 'put /app/changed old', 'put /app/deleted old', 'put /app/kept old');
  syncer.start();
  await syncer.caughtUp();
  if (row.reversal === 'failback') await outputOf(['promote', '--yes', config]);
  await outputOf([row.reversal, '--yes', config]);
  await syncer.caughtUp();
  // After a switchover, the standby gets its learner's ID within a second.
  if (row.mode === 'replica')
    await expect.poll(() => standby.etcdctl(['member', 'list'])).toMatch(/-1\d{20}/);

  const backup = await backUp(primary);
  await run(primary, 'put /app/changed new', 'del /app/deleted', 'put /app/added new');
  await expect.poll(() => dataAt(standby)).toEqual(NEWER);
  await syncer.kill();
  if (row.directory === 'lost') rmSync(syncer.dataDir, { recursive: true });
  await restoredWith(programs, undefined, row.restore === 'bumped' ? BUMP : [])(primary, backup);
  await primary.ready();
  await run(primary, ...Array.from({ length: 5 }, (_, i) => `put /later/${i} v`));

  let advice: string;
  // The service exits once to replace its learner, and systemd restarts it.
  do {
    syncer.start();
    await until(() => !syncer.isRunning, 'the exit', SETTLE_MS).catch(async cause => {
      throw new Error(await status(), { cause });
    });
    advice = await status();
  } while (/SEAT_REMOVED|PEER_REMOVED/.test(advice));
  expect(advice).toMatch(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/);
  expect(await dataAt(standby)).toEqual(NEWER);
  return { primary, standby, syncer, config, status, advice };
}

async function dataAt(cluster: EtcdCluster): Promise<Record<string, string>> {
  const json = await cluster.etcdctl(['get', '--prefix', '/app/', '--consistency=s', '-w', 'json']);
  const { kvs = [] } = JSON.parse(json) as { kvs?: { key: string; value: string }[] };
  return Object.fromEntries(kvs.map(({ key, value }) => [atob(key), atob(value)]));
}

function commandIn(text: string, pattern: RegExp): string[] {
  const [, command] = pattern.exec(text.replaceAll(/\s*\\?\n\s*/g, ' ')) ?? [];
  if (command === undefined) throw new Error(`no command like ${pattern} in:\n${text}`);
  return command.split(' ');
}
