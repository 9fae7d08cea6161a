// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { expect, test } from 'vitest';
import { firstVariant } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { shellWith, waitForKeys } from './kit/expect-keys.ts';
import { RegistryPair } from './kit/registry-pair.ts';

test.each(firstVariant(['observer', 'client']))(
  "as %s, a rehearsal keeps a session's nodes until it closes, also during a restart",
  async way => {
    await using pair = await RegistryPair.start({ way, tickTime: 1_000 });
    const { syncer } = pair;
    await using shell = await shellWith(pair.ensemble, '/x');
    for (const session of ['b', 'c']) await shell.run(`open ${session} 20000`);
    for (const session of ['a', 'b', 'c'])
      await shell.run(`create ${session} EPHEMERAL /${session} 1`);
    await shell.run('create b EPHEMERAL /x/b 1');
    syncer.start();
    await syncer.caughtUp();
    const local = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
    await using promote = new Program(['rehearse', '--yes', ...local, ...pair.args]);
    expect(await promote.exited(), promote.stderr).toBe(0);
    await syncer.until(({ rehearsal }) => rehearsal?.leases !== undefined);

    await shell.run('close b');
    await waitForKeys(pair, '/a', '/c', '/x');
    await syncer.kill();
    await shell.run('close c');
    syncer.start();
    await waitForKeys(pair, '/a', '/x');
  },
  300_000,
);
