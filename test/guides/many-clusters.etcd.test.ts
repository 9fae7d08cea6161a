// @module-tag nightly
// @module-tag foreign-program
// @module-tag sites
// @module-tag debian
// @module-tag weed
// @module-tag rclone

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import { startBucket, useBucket } from './bucket.ts';
import { boot, createImage } from './debian-host.ts';
import { copyFrom, startExample, untilPrints, writeFiles } from './example.ts';

const FILES = 'find /etc/etcd-syncer /etc/systemd/system -printf "%p %m %T@\\n" | sort';
const QUERY = 'promtool query instant http://localhost:9090';

test('the playbook sets up three configurations once, and a dead one is named', async () => {
  const image = await createImage(['ansible-core', 'age']);
  const { sites, addCluster, authorize, copyAuthorities } = await startExample(1);
  const patroni = { primary: await addCluster('primary'), standby: await addCluster('standby') };
  const traefik = await addCluster('primary');
  const endpoint = await startBucket(await sites.b.addHost());
  const { shell } = await boot(image, await sites.b.addHost());
  const [standby, archive] = [new Guide('2-set-up/standby.md'), new Guide('2-set-up/archive.md')];
  const guide = new Guide('3-operate/many-clusters.md');

  await standby.run('install', shell);
  await authorize(shell);
  await standby.run('user', shell);
  await copyAuthorities(shell);
  await useBucket(shell, endpoint);
  await archive.run('credentials', shell);
  // Ansible's sessions get their variables from this file.
  await shell.run('env | grep ^AWS_E >/etc/environment; export LC_ALL=C.UTF-8');

  expect(await shell.run('ssh 10.1.0.4 env')).toContain('AWS_EC2_METADATA_DISABLED=true');

  await guide.run('key', shell);
  const play = (flags = '') =>
    guide.run('playbook', shell, { edit: command => `${command.trimEnd()}${flags}\n` });
  const untouched = await shell.run(FILES);
  expect(await play(' --check')).toMatch(/changed=3 .*failed=0/);
  expect(await shell.run(FILES)).toBe(untouched);
  expect(await play()).toMatch(/changed=3 .*failed=0/);
  await standby.run('delete-keys', shell);
  const written = await shell.run(FILES);
  expect(await play()).toMatch(/changed=0 .*failed=0/);
  expect(await shell.run(FILES)).toBe(written);

  await patroni.primary.etcdctl('put /service/leader db1');
  await untilPrints(shell, 'etcd-syncer check --name=patroni', /No differences/);
  expect(await patroni.standby.etcdctl('get /service/leader')).toContain('db1');
  await untilPrints(shell, 'etcd-syncer check --name=orders', /No differences/);
  await traefik.etcdctl('put /traefik/rule shop');
  const check = 'etcd-syncer check --name=traefik --archive-identity=archive-key.txt';
  await untilPrints(shell, check, /has passed/);

  const settings = copyFrom(guide.text, /(?<=```yaml\n)[^`]+/);
  const quickly = 'global: {scrape_interval: 2s, evaluation_interval: 2s}\n';
  await writeFiles(shell, '/etc/prometheus', { 'prometheus.yml': quickly + settings });
  await shell.run('systemctl start prometheus');
  await untilPrints(shell, `${QUERY} 'sum(up)'`, /=> 3/);
  await untilPrints(shell, 'etcd-syncer status --all && echo all good', /all good/);

  await shell.run('systemctl stop etcd-syncer@patroni');
  expect(await guide.run('all', shell, { exitCode: 4 })).toMatch(/^patroni +down/m);
  const { output } = await shell.execute('etcd-syncer status --all --json');
  expect(JSON.parse(output).configurations).toMatchObject([
    { name: 'orders', verdict: { state: 'good' }, standby: { can_fail_over: 'yes' } },
    { name: 'patroni', verdict: { state: 'bad' }, service: 'not-running' },
    { name: 'traefik', verdict: { state: 'good' }, archive: { can_restore: 'yes' } },
  ]);
  const names = `${QUERY} 'count by (pair) (ALERTS{severity="critical"})'`;
  await untilPrints(shell, names, /^\{pair="patroni"\} => 1 \S+\n$/);
  guide.finish();
}, 900_000);
