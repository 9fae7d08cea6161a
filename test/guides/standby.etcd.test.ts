// @module-tag nightly
// @module-tag foreign-program
// @module-tag sites
// @module-tag debian

import { expect, test } from 'vitest';
import type { Shell } from '../kit/shell.ts';
import {
  CAN_FAIL_OVER,
  copyFrom,
  GOOD,
  putWithLease,
  untilPrints,
  untilStatus,
  withFlags,
  writeFiles,
} from './example.ts';
import { ANSWERS, HEADLINE, PROMOTED, RESULT, VERDICT } from './excerpts.ts';
import { GATEWAY, install, type Scene, startScene } from './scene.ts';

test('the guides lead from the deb to a secured standby, through two failovers and back', async () => {
  const scene = await startScene();
  await setUp(scene);
  await rehearse(scene);
  await failOver(scene);
  await failBack(scene);
  await failOverFromKit(scene);
  await failBackFromNewHost(scene);
  for (const guide of Object.values(scene.guides)) guide.finish();
}, 1_800_000);

async function setUp(scene: Scene): Promise<void> {
  const { guides, syncer, monitor, ...example } = scene;
  const guide = guides.standby;
  const steps = await install(scene);
  expect(steps).toMatch(/Replica mode.*Preflight passed\./s);
  for (const command of steps.match(/(?<=^ {5})(?:systemctl|sh) .*/gm) ?? [])
    expect(guide.text).toContain(command);

  await monitor.run('systemctl start prometheus');
  await untilPrints(monitor, 'promtool query instant http://localhost:9090 "vector(1)"', /=> 1/);
  const settings = copyFrom(guide.text, /(?<=```yaml\n)[^`]+/);
  await writeFiles(monitor, '/etc/prometheus', { 'prometheus.yml': settings });
  expect(await monitor.run('promtool check config /etc/prometheus/prometheus.yml')).not.toContain(
    'FAILED',
  );
  await guide.run('reload', monitor);
  await untilQuery(monitor, 'sum(up{job=~"etcd-syncer.*"})', /=> 2/);
  await guide.run('targets', monitor);

  await guide.run('rehearse', syncer, HEADLINE);
  expect(await guide.run('end', syncer, VERDICT)).toMatch(GOOD);
  expect(await example.standby.etcdctl('get /config/color')).toContain('blue');
  expect(await query(monitor, 'ALERTS{alertstate="firing"}')).not.toContain('=>');
}

async function rehearse({ guides, primary, standby, syncer }: Scene): Promise<void> {
  const guide = guides.rehearsal;
  await putWithLease(primary, '/locks/billing worker-1');
  const excerpt = /^(Rehearsal started| +options|The standby is writable|End the)/;
  expect(await guide.run('start', syncer, { excerpt })).toContain('would have waited');
  expect(await guide.run('status', syncer, ANSWERS)).toMatch(/rehears/i);
  expect(await guide.run('test', syncer)).toContain('/config/color\nblue\n');
  await guide.run('revoke', syncer);
  expect(await standby.etcdctl('get /locks/billing')).toBe('');

  await guide.run('end', syncer);
  expect(await guide.run('verify', syncer)).toBe('/config/color\nblue\n/config/size\nlarge\n');
  expect(await standby.etcdctl('get /locks/billing')).toContain('worker-1');
  expect(await guide.run('confirm', syncer, VERDICT)).toMatch(GOOD);

  await syncer.run('etcd-syncer promote --accept-loss');
  const id = copyFrom(await guide.run('take-back-plan', syncer), /(?<=--cluster-id=)\w+/);
  await guide.run('take-back', syncer, {
    ...withFlags({ 'cluster-id': id }),
    excerpt: /^Saved|undone|caught up/,
  });
  await primary.etcdctl('del /locks/billing');
  await untilStatus(syncer, GOOD);
}

async function failOver(scene: Scene): Promise<void> {
  const { guides, sites, primary, standby, syncer, application } = scene;
  const guide = guides.failover;
  await sites.a.disconnect();
  await primary.etcdctl('put /config/timeout 30s');
  await primary.kill();
  await untilStatus(syncer, /^Primary +DOWN/);

  expect(await guide.run('status', syncer)).toMatch(CAN_FAIL_OVER);
  await guide.run('dry-run', syncer);
  await guide.run('fence', syncer);
  expect(await guide.run('promote', syncer)).toMatch(/switch .*clients/i);
  await guide.run('write', application);
  expect(await standby.etcdctl('get /config/color')).toBe('/config/color\ngreen\n');
  await guide.run('promoted', syncer);
  await untilStatus(application, /keep the fence/);
}

async function failBack({ guides, sites, primary, syncer, application }: Scene): Promise<void> {
  const guide = guides.failback;
  await sites.a.reconnect();
  await primary.start();
  await untilStatus(syncer, /has\s+stopped\s+them.*saved\s+in/s);
  const direct = 'etcdctl --endpoints=https://10.0.0.1:2379 put /config/color red';
  expect(await application.execute(direct)).toMatchObject({ exitCode: expect.toSatisfy(Boolean) });

  await guide.run('returned', syncer);
  await guide.run('dry-run', syncer);
  const report = await guide.run('failback', syncer);
  expect(report).toContain('--initial-cluster');
  await untilStatus(syncer, GOOD);
  await guide.run('check', syncer, VERDICT);
  await guide.run('unfence', application);
  const saved = copyFrom(report, /--saved=[^\s`]+/);
  const lost = await guide.run('lost-writes', syncer, {
    edit: command => command.replace(/--saved=\S+/, saved),
  });
  expect(lost).toContain('"/config/timeout"');
  await guide.run('switchover', syncer, RESULT);
  const values = await primary.etcdctl('get --prefix /config/ --print-value-only');
  expect(values).toBe('green\nlarge\n30s\n');
  await untilStatus(syncer, GOOD);
}

/** Only the copy that the first guide has made is left. */
async function failOverFromKit(scene: Scene): Promise<void> {
  const { guides, primary, application, monitor } = scene;
  await scene.loseSyncerHost();
  await primary.kill();
  expect(await guides.failover.run('kit-status', monitor)).toMatch(CAN_FAIL_OVER);
  await guides.failover.run('kit-fence', monitor);
  const report = await guides.failover.run('kit', monitor, PROMOTED);
  expect(report).toMatch(/--lease-grace=180.*switch .*clients/is);
  expect(await application.run(`${GATEWAY} put /config/color yellow`)).toBe('OK\n');
  expect(await application.run(`${GATEWAY} get --prefix /services/`)).toContain('web/10.1.0.5:80');
}

async function failBackFromNewHost(scene: Scene): Promise<void> {
  const { guides, primary, application } = scene;
  await primary.start();
  const syncer = await scene.rebuildSyncerHost();
  await guides.standby.run('install', syncer);
  await scene.copyAuthorities(syncer);
  await scene.monitor.run('scp -rpq /etc/etcd-syncer/emergency-kit 10.1.0.4:');
  await guides.failback.run('new-host', syncer, { excerpt: /^(Wrote|Preflight)/ });
  await untilStatus(syncer, /etcd-syncer failback/);
  await guides.failback.run('new-host-failback', syncer, HEADLINE);
  await untilStatus(syncer, GOOD);
  await guides.failback.run('unfence', application);
  expect(await primary.etcdctl('get /config/color')).toContain('yellow');
}

function query(monitor: Shell, expression: string): Promise<string> {
  return monitor.run(`promtool query instant http://localhost:9090 '${expression}'`);
}

async function untilQuery(monitor: Shell, expression: string, result: RegExp): Promise<void> {
  await expect
    .poll(() => query(monitor, expression), { interval: 2_000, timeout: 150_000 })
    .toMatch(result);
}
