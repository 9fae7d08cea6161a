// @module-tag nightly
// @module-tag drill
// @module-tag sites

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import { CAN_FAIL_OVER, copyFrom, untilPrints } from './example.ts';
import { logIn } from './login.ts';

const PRIMARY = 'etcdctl --endpoints=http://10.0.0.1:2379';
const STANDBY = 'etcdctl --endpoints=http://10.1.0.1:2379';
const PEER_URL = 'http://10.1.0.4:2390';
const CLUSTERS = '--source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379';

test('the commands for a learner that is added by hand use that learner', async () => {
  const guide = new Guide('2-set-up/learner-by-hand.md');
  const shell = await logIn();
  await shell.run('ip address add 10.1.0.4/32 dev lo');
  for (const host of ['10.0.0.1', '10.1.0.1']) {
    const [client, peer] = [`http://${host}:2379`, `http://${host}:2380`];
    await shell.run(`ip address add ${host}/32 dev lo`);
    await shell.run(`etcd --name=${host} --initial-cluster=${host}=${peer} \
      --listen-client-urls=${client} --advertise-client-urls=${client} \
      --listen-peer-urls=${peer} --initial-advertise-peer-urls=${peer} >${host}.log 2>&1 &`);
    await untilPrints(shell, `etcdctl --endpoints=${client} put /config/color blue`, /OK/);
  }
  await shell.run(`${STANDBY} del /config/color`);
  const learnerId = copyFrom(await guide.run('add', shell), /(?<=Member +)\w+/);

  const expectNamed = async (flags: string): Promise<void> => {
    const { exitCode, output } = await shell.execute(`etcd-syncer run ${CLUSTERS} ${flags}`);
    expect({ exitCode, output }).toEqual({
      exitCode: 3,
      output: expect.stringContaining(PEER_URL),
    });
    expect(output).not.toContain('member add');
  };
  await expectNamed('--data-dir=other --listen-peer-urls=http://10.1.0.4:2400');
  expect(await shell.run(`etcd-syncer init --out=init/x.yaml ${CLUSTERS}`)).toContain(PEER_URL);
  expect(await shell.run('cat init/x.yaml')).toContain(`listen-peer-urls: [${PEER_URL}]`);
  // The port now belongs to a configuration in that folder.
  await shell.run('touch init/y.yaml');
  await expectNamed('--data-dir=other --config=init/y.yaml');

  await guide.run('seed', shell);
  expect(await shell.run(`${STANDBY} get /config/color`)).toContain('blue');
  // The second start finds a learner that has started.
  for (const color of ['green', 'red']) {
    await shell.run(`${PRIMARY} put /config/color ${color}`);
    await guide.run('start', shell);
    await untilPrints(shell, `${STANDBY} get /config/color`, RegExp(color));
    await untilPrints(shell, 'etcd-syncer status --config=pair.yaml', CAN_FAIL_OVER);
    await guide.run('status', shell);
    expect(await guide.run('metrics', shell)).toMatch(/"health":"true".*etcd_syncer_lag/s);
    await shell.run('kill $!; wait $!');
  }
  expect(await shell.run(`${PRIMARY} member list`)).toContain(`${learnerId}, unstarted`);
  await expectNamed('--data-dir=other');

  await guide.run('leave', shell);
  expect(await shell.run(`${PRIMARY} member list`)).not.toContain(learnerId);
  guide.finish();
}, 600_000);
