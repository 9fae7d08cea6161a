// @module-tag nightly
// @module-tag foreign-program
// @module-tag sites
// @module-tag debian

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import type { Shell } from '../kit/shell.ts';
import { CAN_FAIL_OVER, untilPrints, untilStatus } from './example.ts';
import { logIn } from './login.ts';
import { GATEWAY, install, type Scene, startScene } from './scene.ts';

const AS_SERVICE = 'ETCDCTL_USER=etcd-syncer:$(cat /etc/etcd-syncer/password)';
const OLD_PRIMARY = 'etcdctl --endpoints=https://10.1.0.7:2379';

test.for(['replica', 'mirror'])(
  "after years of upkeep, a %s survives the loss of the service's site",
  { timeout: 1_800_000 },
  async mode => {
    const scene = await startScene();
    const { syncer, spare, primary, standby } = scene;
    const upkeep = new Guide('3-operate/maintenance.md');
    const update = async (): Promise<void> => {
      await upkeep.run('renew', syncer);
      await untilStatus(syncer, /^✓/m);
      await upkeep.run('copy', syncer);
      await untilStatus(scene.application, /What to do: Nothing/);
      await upkeep.run('test', syncer);
    };
    await install(scene, ` --mode=${mode}`);

    await upkeep.run('password', syncer);
    await expectOutdatedKit(spare, mode === 'replica' ? '4' : '1');
    await update();

    // The mirror's file must name a member that remains.
    for (const index of [0, 1]) await standby.replace(index, syncer, AS_SERVICE);
    await expectOutdatedKit(spare, '1');
    await upkeep.run('endpoints', syncer);
    await upkeep.run('renew', syncer);
    await untilStatus(syncer, CAN_FAIL_OVER);
    await standby.replace(2, syncer, AS_SERVICE);
    await update();
    upkeep.finish(false);

    await reverse(scene, mode);
    await scene.application.run(`${GATEWAY} put /config/color green`);
    const client = await clientBehindRouter(scene);
    await client.run(`${OLD_PRIMARY} put /config/size small`);
    await untilPrints(
      primary.shell,
      'etcdctl --endpoints=https://127.0.0.1:2379 get /config/size',
      /small/,
    );
    await syncer.run('tar -cPT /etc/etcd-syncer/gateway.files | ssh 10.0.0.4 tar -xP');
    await spare.run('systemctl enable --now etcd-syncer-gateway');

    await Promise.all([scene.loseSecondSite(), standby.kill()]);
    const checklist = scene.guides.failover;
    const atSpare = { edit: (command: string) => command.replaceAll('10.1.0.5', '10.0.0.4') };
    expect(await checklist.run('kit-status', spare, { exitCode: 0 })).toMatch(CAN_FAIL_OVER);
    await checklist.run('kit-fence', spare, atSpare);
    await checklist.run('kit', spare);
    await untilPrints(spare, `${GATEWAY} put /config/shape round`, /OK/);
    const values = await primary.etcdctl('get --prefix /config/ --print-value-only');
    expect(values).toBe('green\nround\nsmall\n');

    await standby.start();
    await primary.shell.run(`${OLD_PRIMARY} get /config/color`);
    for (const shell of [client, spare])
      expect((await shell.execute(`${OLD_PRIMARY} put /config/color red`)).exitCode).not.toBe(0);
    expect(await standby.etcdctl('get /config/color --print-value-only')).toBe('green\n');
  },
);

async function expectOutdatedKit(host: Shell, exitCode: string): Promise<void> {
  const status =
    'etcd-syncer status --exit-code --config=/etc/etcd-syncer/emergency-kit/config.yaml';
  await untilPrints(host, `${status}; echo "exit $?"`, new RegExp(`exit ${exitCode}`));
  expect((await host.execute('systemctl start etcd-syncer-kit.service')).exitCode).not.toBe(0);
}

async function reverse({ syncer, application }: Scene, mode: string): Promise<void> {
  if (mode === 'replica') await syncer.run('etcd-syncer switchover --to=destination --yes');
  else await syncer.run('etcd-syncer promote --yes && etcd-syncer failback --yes');
  await untilStatus(syncer, CAN_FAIL_OVER);
  await untilStatus(application, /forwards to the primary \(destination/);
}

/** Returns a shell at the first site, whose packets for the second one pass the kit's host. */
async function clientBehindRouter({ sites, spareHost, authorize }: Scene): Promise<Shell> {
  const settings = ['ip_forward=1', 'conf.all.send_redirects=0', 'conf.eth0.send_redirects=0'];
  await spareHost.run(['sysctl', '--ignore', ...settings.map(each => `net.ipv4.${each}`)]);
  const host = await sites.a.addHost();
  await host.run(['sysctl', 'net.ipv4.conf.all.accept_redirects=0']);
  await host.run(['ip', 'route', 'replace', '10.1.0.0/24', 'via', spareHost.address()]);
  const shell = await logIn(host.launcher);
  await authorize(shell);
  return shell;
}
