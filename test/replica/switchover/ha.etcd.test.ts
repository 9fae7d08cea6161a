// @module-tag ci
// @module-tag data-safety

import { expect } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { checkSwitchover, switchOver, untilAllEqual } from '../../kit/switchover.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { ClientsOnBothSides } from './clients.ts';
import { untilRoles } from './fixture.ts';

const programs = await binariesFor('3.6');
const SMALL = { programs, sourceSize: 1, size: 1 };

nightlyTest('variant').concurrent(
  'all instances follow a switchover, and take over in either direction',
  async () => {
    await using ha = await HaInstances.create(SMALL);
    const { pair } = ha;
    let { active, passive } = await ha.settle();
    const members = [...pair.source.members, ...pair.members];
    using clients = await ClientsOnBothSides.start(members);
    const seeded = ha.snapshotsSent;

    for (const roles of ['reversed', 'configured'] as const) {
      if (roles === 'configured') await switchOver({ syncer: active });
      else expect(await ha.run(passive, ['switchover', '--yes'])).toMatchObject({ code: 0 });
      await passive.until(({ switchover }) => switchover?.reversed === (roles === 'reversed'));
      expect((await ha.settle()).active).toBe(active);
      await active.kill();
      await untilRoles(pair, roles, passive);
      await clients.untilWriting();
      const { blockers } = await checkSwitchover({ syncer: passive });
      expect(blockers).toEqual([expect.stringContaining(`${active.httpAddress} does not respond`)]);
      ({ active, passive } = await ha.settle());
    }
    await clients.assertOneHistory(members);
    await untilAllEqual(pair);
    expect(ha.snapshotsSent).toBe(seeded);
  },
);
