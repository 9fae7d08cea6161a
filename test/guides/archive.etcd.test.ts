// @module-tag nightly
// @module-tag drill
// @module-tag sites
// @module-tag weed
// @module-tag rclone
// @module-tag age

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import { startBucket, useBucket } from './bucket.ts';
import { startExample, untilPrints, untilStatus, writeFiles } from './example.ts';
import { logIn } from './login.ts';

const KEY_FILE = '/etc/etcd-syncer/archive-key.txt';
const HISTORY = 'etcd-syncer history --archive=s3://backups/prod --prefix=/config/';
const SETTINGS = '/config/color\nblue\n/config/size\nlarge\n';
const MAX_WORDS = 1_500;

test('the commands of the archive guide restore a lost cluster', async () => {
  const guide = new Guide('2-set-up/archive.md');
  const { sites, primary, authorize, copyAuthorities } = await startExample(1);
  const syncer = await logIn((await sites.a.addHost()).launcher);
  const endpoint = await startBucket(await sites.b.addHost());
  for (const shell of [syncer, primary.shell]) {
    await useBucket(shell, endpoint);
    await guide.run('credentials', shell);
  }

  await authorize(syncer);
  await copyAuthorities(syncer);
  await new Guide('2-set-up/standby.md').run('user', syncer);
  const steps = await guide.run('init', syncer, { excerpt: /^(?!.*docs\/)/ });
  expect(steps).toContain(`--archive-identity=${KEY_FILE}`);
  await guide.run('start', syncer);
  await untilPrints(syncer, 'etcd-syncer status --json', /proven_at/);
  await primary.etcdctl('put /config/size large');
  await untilPrints(syncer, `${HISTORY} --archive-identity=${KEY_FILE}`, /config\/size/);
  await guide.run('check', syncer);
  await untilStatus(syncer, /^✓/m);
  await guide.run('status', syncer, { excerpt: /^(Archive|✓)/ });
  await writeFiles(primary.shell, '.', { 'archive-key.txt': await syncer.run(`cat ${KEY_FILE}`) });
  await syncer.run(`rm ${KEY_FILE}`);

  await primary.kill();
  await primary.shell.run('mv /var/lib/etcd /var/lib/etcd.lost');
  // This shell has etcdctl's variables, which must not make `restore` look for the lost cluster.
  const restored = await guide.run('restore', primary.shell, { excerpt: /^(?!note| +--archive)/ });
  expect(restored).toContain('--mark-compacted');
  await guide.run('etcdutl', primary.shell);
  await primary.start();
  expect(await primary.etcdctl('get --prefix /config/')).toBe(SETTINGS);

  await untilStatus(syncer, /resync/);
  await guide.run('resync', syncer);
  // systemd would restart the service.
  await guide.run('start', syncer);
  await untilPrints(primary.shell, 'etcd-syncer status --archive=s3://backups/prod', /imeline 2/);

  const bases = 'store:backups/prod/bases';
  await primary.shell.run(`rclone cat ${bases}/$(rclone lsf ${bases} | tail -1) >base.db.zst.age`);
  await guide.run('base', primary.shell);
  await primary.shell.run('grep --quiet /config/size from-base/member/snap/db');
  guide.finish();
  expect(guide.text.match(/\S+/g)?.length).toBeLessThan(MAX_WORDS);
}, 600_000);
