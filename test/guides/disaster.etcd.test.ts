// @module-tag nightly
// @module-tag sites

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import type { Shell } from '../kit/shell.ts';
import {
  CAN_FAIL_OVER,
  copyFrom,
  type Example,
  replicate,
  startExample,
  untilPrints,
  untilStatus,
} from './example.ts';
import { ANSWERS, PROMOTED, RESULT } from './excerpts.ts';
import { logIn } from './login.ts';

test('the guides lead from the installation through a failover and back', async () => {
  const example = await startExample();
  const application = await logIn((await example.sites.b.addHost()).launcher);
  const failover = new Guide('4-recover/failover.md');
  await install(example, application);
  await failOver(failover, example, application);
  await failBack(example);
  await failOverAlone(failover, 'replica-alone', example);

  const mirror = await startExample(1);
  await replicate(mirror.syncer, 'mirror');
  await failOverAlone(failover, 'mirror-alone', mirror);
  failover.finish();
}, 600_000);

async function install({ syncer }: Example, application: Shell): Promise<void> {
  const guide = new Guide('2-set-up/standby.md');
  expect(await guide.run('init', syncer)).toMatch(/replica mode/i);
  await guide.run('start', syncer);
  await untilStatus(syncer, CAN_FAIL_OVER);
  await untilStatus(syncer, /^To restart/m);
  await guide.run('status', syncer);
  await guide.run('check', syncer);
  await guide.run('gateway', application);
  await untilPrints(application, 'etcdctl --endpoints=127.0.0.1:23790 get /config/color', /blue/);
  await guide.run('gateway-status', application);
  guide.finish();
}

async function failOver(guide: Guide, example: Example, application: Shell): Promise<void> {
  const { sites, primary, standby, syncer } = example;
  await sites.a.disconnect();
  await primary.etcdctl('put /config/timeout 30s');
  await primary.kill();
  await untilStatus(syncer, /^Can fail over .*possible loss/m);

  expect(await guide.run('status', syncer, ANSWERS)).toMatch(CAN_FAIL_OVER);
  await guide.run('dry-run', syncer);
  expect(await guide.run('promote', syncer)).toMatch(/switch .*clients/i);
  await guide.run('write', application);
  expect(await standby.etcdctl('get --prefix /config/')).toBe('/config/color\ngreen\n');
  await guide.run('promoted', syncer, ANSWERS);
}

async function failBack({ sites, primary, syncer }: Example): Promise<void> {
  const guide = new Guide('4-recover/failback.md');
  await sites.a.reconnect();
  await primary.start();
  await untilStatus(syncer, /saved in/);

  await guide.run('returned', syncer, { excerpt: /accepts writes|saved in/ });
  await guide.run('dry-run', syncer);
  const report = await guide.run('failback', syncer, RESULT);
  expect(report).toContain('--initial-cluster');
  await untilStatus(syncer, CAN_FAIL_OVER);
  await guide.run('check', syncer, { excerpt: /^(No differences|Primary {2}|Can fail over)/ });
  const file = copyFrom(report, /\S+changes\.jsonl/);
  const lost = await guide.run('lost-writes', syncer, {
    edit: command => command.replace(/\S+$/, file),
  });
  expect(lost).toMatch(/^.*"\/config\/timeout".*"MzBz".*\n$/);
  await guide.run('repeat', syncer);
  await guide.run('switchover', syncer, RESULT);
  expect(await primary.etcdctl('get --prefix /config/ --print-value-only')).toBe('green\n30s\n');
  await untilStatus(syncer, CAN_FAIL_OVER);
  guide.finish();
}

async function failOverAlone(guide: Guide, block: string, example: Example): Promise<void> {
  const { primary, standby, syncer } = example;
  await syncer[Symbol.asyncDispose]();
  await primary.kill();
  await guide.run(block, standby.shell, PROMOTED);
  expect(await standby.etcdctl('del /config/color')).toBe('1\n');
}
