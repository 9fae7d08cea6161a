// @module-tag nightly
// @module-tag foreign-program
// @module-tag sites
// @module-tag debian
// @module-tag weed
// @module-tag rclone

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import { KEY_ID, SECRET, startBucket, useBucket } from './bucket.ts';
import { boot, createImage } from './debian-host.ts';
import { startExample, untilPrints } from './example.ts';

const PRINTED_COMMAND = /^ +(systemd-sysusers|chown|systemctl) .*/gm;

test("the packaged unit's sandbox lets it use each kind of store", async () => {
  const image = await createImage();
  const { sites, authorize, copyAuthorities } = await startExample(1);
  const endpoint = await startBucket(await sites.b.addHost());
  const [standby, archive] = [new Guide('2-set-up/standby.md'), new Guide('2-set-up/archive.md')];

  for (const kind of ['folder', 'profile', 'variables']) {
    const { shell, destroy } = await boot(image, await sites.a.addHost());
    await standby.run('install', shell);
    await authorize(shell);
    await copyAuthorities(shell);
    await useBucket(shell, endpoint);
    if (kind === 'profile') await archive.run('credentials', shell);
    if (kind === 'variables')
      await shell.run(`export AWS_ACCESS_KEY_ID=${KEY_ID} AWS_SECRET_ACCESS_KEY=${SECRET}`);
    const url = kind === 'folder' ? "'/srv/etcd archive'" : `s3://backups/${kind}`;
    const steps = await shell.run(`etcd-syncer init --out=/etc/etcd-syncer/config.yaml \
      --archive=${url} --source-endpoints=https://10.0.0.1:2379 --source-pki=primary \
      --issue-certificates`);
    for (const command of steps.match(PRINTED_COMMAND) ?? []) await shell.run(command);
    await untilPrints(shell, 'etcd-syncer status --json', /proven_at/);
    await shell.run(/^ +etcd-syncer check .*/m.exec(steps)?.[0] ?? 'false');
    await shell.run('systemctl restart etcd-syncer');
    await untilPrints(shell, 'etcd-syncer status --json', /"key": ?"confirmed"/);
    expect(await shell.run('systemctl cat etcd-syncer')).not.toContain(SECRET);
    await destroy();
  }
}, 900_000);
