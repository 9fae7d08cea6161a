// @module-tag nightly
// @module-tag other-release

import { expect, test } from 'vitest';
import { setUp } from '../init/site.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { freePortRange } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { Writers } from '../kit/writers.ts';

const WAY_BACK = /Retire it.*move\.md#go-back-to-the-older-version/s;
const CAN_FAIL_OVER = /Can fail over +Yes/;

// Follows "Upgrade across several releases" in docs/3-operate/move.md.
test('a move from etcd 3.5 to 3.6 and back loses no write', async () => {
  const [older, newer] = await Promise.all([binariesFor('3.5'), binariesFor('3.6')]);
  const site = await setUp({ release: older, destination: { programs: newer } });
  const { source: old, dest: upgraded, exec } = site;
  const succeed = async (...args: string[]): Promise<string> => {
    const { code, output } = await exec(args);
    if (code !== 0) throw new Error(output);
    return output;
  };
  /** `promote` refuses until the primary has been quiet for long enough. */
  const promote = async (dataDir: string): Promise<string> => {
    let output = '';
    const attempt = async (): Promise<boolean> => {
      output = await succeed('promote', dataDir);
      return true;
    };
    await until(attempt, 'the promotion', 90_000);
    return output;
  };
  await old.etcdctl(['put', 'before', 'the-move']);
  const [, lease] = (await old.etcdctl(['lease', 'grant', '600'])).split(' ');
  await old.etcdctl(['put', 'registered', 'up', `--lease=${lease}`]);

  const out = '--data-dir=etcd-syncer.data';
  await site.init('--mode=replica', '--forward-writes');
  await using outward = await site.serve();
  await site.untilStatus(CAN_FAIL_OVER);
  await using writers = new Writers(upgraded.endpoints.join(), 1);
  expect(await promote(out)).toMatch(WAY_BACK);
  expect(await succeed('status', out)).toMatch(WAY_BACK);
  const failback = await exec(['failback', out, '--dry-run']);
  expect(failback).toEqual({ code: 3, output: expect.stringMatching(WAY_BACK) });
  await old.members[0]!.stop();
  await site.untilStatus(/old primary is not responding/);
  expect(await succeed('status', out)).toMatch(WAY_BACK);
  // The advice's other choice.
  old.members[0]!.setProgram(newer.etcd);
  old.members[0]!.start();
  await site.untilStatus(/etcd-syncer failback/);
  await until(async () => Boolean(await succeed('failback', out, '--dry-run')), 'a failback plan');
  await outward.kill('SIGTERM');
  await upgraded.etcdctl(['del', '--prefix', '__etcd_syncer__/']);

  await using empty = await EtcdCluster.start({ programs: older });
  const back = '--data-dir=back.data';
  await succeed(
    'init',
    '--out=back.yaml',
    '--mode=mirror',
    `--source-endpoints=${upgraded.endpoints}`,
    `--dest-endpoints=${empty.endpoints}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePortRange(1)}`,
  );
  await using _ = await site.serveAgain(['run', '--config=back.yaml']);
  await site.untilStatus(CAN_FAIL_OVER);
  await succeed('check', back);
  await writers.stop();
  expect(await promote(back)).not.toMatch(WAY_BACK);

  const keys = new Set((await empty.etcdctl(['get', '', '--prefix', '--keys-only'])).split('\n'));
  expect(writers.acknowledged.length).toBeGreaterThan(0);
  expect(['before', ...writers.acknowledged].filter(key => !keys.has(key))).toEqual([]);
  expect(await empty.etcdctl(['lease', 'timetolive', lease!, '--keys'])).toContain('[registered]');
}, 300_000);
