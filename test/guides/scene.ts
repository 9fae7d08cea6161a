// The hosts of "Set up a standby", on which the real package is installed.
import { expect } from 'vitest';
import { Guide } from '../kit/guide.ts';
import type { Shell } from '../kit/shell.ts';
import { boot, createImage } from './debian-host.ts';
import { CAN_FAIL_OVER, startExample, untilPrints, untilStatus } from './example.ts';

export const GATEWAY = 'etcdctl --endpoints=https://127.0.0.1:23790';

export type Scene = Awaited<ReturnType<typeof startScene>>;

export async function startScene() {
  const image = await createImage();
  const example = await startExample();
  const { sites, authorize } = example;
  const [syncerHost, ...others] = await sites.b.addHosts(3);
  const spareHost = await sites.a.addHost();
  const hosts = await Promise.all(
    [syncerHost!, ...others, spareHost].map(host => boot(image, host)),
  );
  const shells = hosts.map(({ shell }) => shell) as [Shell, Shell, Shell, Shell];
  const [syncer, application, monitor, spare] = shells;
  for (const shell of [syncer, application, spare]) await authorize(shell);
  return {
    ...example,
    syncer,
    application,
    monitor,
    /** The kit's host at the first primary's site. */
    spare,
    spareHost,
    loseSyncerHost: hosts[0]!.destroy,
    loseSecondSite: () => Promise.all(hosts.slice(0, 3).map(host => host.destroy())),
    rebuildSyncerHost: async () => (await boot(image, syncerHost!)).shell,
    guides: {
      standby: new Guide('2-set-up/standby.md'),
      rehearsal: new Guide('3-operate/rehearsal.md'),
      failover: new Guide('4-recover/failover.md'),
      failback: new Guide('4-recover/failback.md'),
    },
  };
}

/** Follows steps 1 to 7, and returns what `init` has printed. */
export async function install(scene: Scene, flags = ''): Promise<string> {
  const { guides, syncer, application, monitor, spare } = scene;
  const guide = guides.standby;
  for (const shell of [syncer, application, monitor, spare]) await guide.run('install', shell);
  await guide.run('user', syncer);
  await scene.copyAuthorities(syncer);
  const steps = await guide.run('init', syncer, { edit: command => command + flags });
  await guide.run('delete-keys', syncer);
  await guide.run('start', syncer);
  await untilStatus(syncer, CAN_FAIL_OVER);
  await untilPrints(syncer, 'etcd-syncer check', /No differences/);
  await untilStatus(syncer, /^[✓!] The standby is keeping up|AUTH_HELD/m);
  await guide.run('status', syncer);

  await guide.run('gateway-user', syncer);
  await guide.run('gateway', syncer);
  await untilPrints(application, `${GATEWAY} get /config/color`, /blue/);
  await untilPrints(application, 'etcd-syncer status --exit-code >/dev/null && echo good', /good/);
  await guide.run('gateway-status', application);
  await guide.run('kit', syncer);
  expect(await guide.run('kit-status', syncer)).toMatch(/^✓/m);
  await guide.run('kit-timer', syncer);
  await spare.run('systemctl start etcd-syncer-kit.service');
  await guide.run('fence', syncer);
  return steps;
}
