// @module-tag nightly
// @module-tag variant

import { expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { outputOf } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { headerOf } from '../replica/kit/ordinary-pair.ts';
import { programs, REHEARSE, UNDO } from '../replication/rehearsal-kit.ts';
import { between, holdConnection } from './kit.ts';

test('a gateway tells two clusters with equal IDs apart', async () => {
  const options = { programs, flags: ['--initial-cluster-token=twins'] };
  await using source = await EtcdCluster.start(options);
  const advertisePeer = async (): Promise<string> => source.members[0]!.peerUrl;
  await using standby = await EtcdCluster.start({ ...options, advertisePeer });
  expect((await headerOf(standby)).id).toBe((await headerOf(source)).id);
  const clusters = between(source, standby);
  await using syncer = await Syncer.create(clusters);
  await until(() => source.addLearner(syncer.peerUrl).then(() => true), 'the learner to be added');
  const command = (args: readonly string[]) =>
    outputOf([
      ...args,
      ...clusters,
      `--data-dir=${syncer.dataDir}`,
      `--http-listen=${syncer.httpAddress}`,
    ]);
  syncer.start();
  await syncer.caughtUp();
  await using gateway = await GatewayProcess.start(clusters);
  await gateway.untilServing('source');

  await command(REHEARSE);
  await gateway.restart();
  await gateway.untilServing('source');
  expect(await gateway.reaches(source)).toBe(true);
  await command(UNDO);
  await syncer.caughtUp();

  const client = await holdConnection(gateway);
  await command(['promote', '--accept-loss']);
  await until(() => client.isClosed, "the old primary's connection to be closed");
  expect(await gateway.reaches(standby)).toBe(true);

  await standby.members[0]?.stop('SIGKILL');
  await gateway.restart();
  await gateway.untilStatusHas('no member of the primary (destination)');
});
