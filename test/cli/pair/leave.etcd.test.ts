// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { HaPair, isWarm } from '../../kit/ha-pair.ts';
import { outputOf, Program } from '../../kit/program.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { HaInstances } from '../../replica/kit/ha-instances.ts';

const programs = await binariesFor('3.6');

async function expectRefusalsUntilStopped(
  source: EtcdCluster,
  active: Syncer,
  passive: Syncer,
): Promise<void> {
  const members = await source.etcdctl(['member', 'list']);
  const expectRefusal = async ({ dataDir }: Syncer): Promise<void> => {
    await using leave = new Program(['leave', `--data-dir=${dataDir}`]);
    expect(await leave.exited(), leave.stdout + leave.stderr).toBe(3);
    expect(leave.stderr).toMatch(/^RELEASE_REFUSED: .* would keep replicating/);
  };
  await expectRefusal(active);
  await expectRefusal(passive);
  await passive.kill('SIGTERM');
  await expectRefusal(passive);
  expect(await source.etcdctl(['member', 'list'])).toBe(members);

  await active.kill('SIGTERM');
  expect(await outputOf(['leave', `--data-dir=${active.dataDir}`])).toMatch(/^Removed learner/);
  expect(await source.etcdctl(['member', 'list'])).not.toContain(', true');
}

test('`leave` refuses while another instance of a mirror is running', async () => {
  await using instances = await HaPair.start({ source: programs, destination: programs });
  await instances.startActive(0);
  instances.at(1).start();
  await instances.at(1).until(isWarm);
  await expectRefusalsUntilStopped(instances.source, instances.at(0), instances.at(1));
});

test('`leave` refuses while another instance of a replica is running', async () => {
  await using ha = await HaInstances.create({ programs, size: 1 });
  const { active, passive } = await ha.settle();
  await expectRefusalsUntilStopped(ha.pair.source, active, passive);
});
