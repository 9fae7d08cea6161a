// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { CertificateFolder } from '../../../kit/certs.ts';
import { expectRenewalAfter } from '../../../kit/lease-renewal.ts';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { until } from '../../../kit/until.ts';
import { Shell } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const FLOOR = 10;
const PROVIDER = '/provider';

/**
 * Replicates a provider, restores the ensemble from a backup without it, and waits longer than the
 * provider's lease TTL.
 */
async function stopWithProvider(pair: RegistryPair): Promise<void> {
  const { syncer, ensemble } = pair;
  const [server] = ensemble.servers;
  const backup = join(ensemble.dir, 'backup');
  await server?.stop();
  server?.backUp(backup);
  server?.start();
  await ensemble.ready();
  await using shell = new Shell(ensemble);
  await shell.run(`open a ${FLOOR * 1_000}`);
  await shell.run('create a PERSISTENT /service 1');
  await shell.run(`create a EPHEMERAL ${PROVIDER} 1`);
  syncer.start();
  await syncer.caughtUp();
  await server?.stop();
  server?.restore(backup);
  server?.start();
  await ensemble.ready();
  await syncer.until(({ ha, verdict }) =>
    ha === undefined ? verdict?.code === 'SOURCE_HISTORY_DIVERGED' : ha.halted !== undefined,
  );
  await sleep((FLOOR + 2) * 1_000);
  expect([...(await pair.keys()).keys()]).toEqual([PROVIDER, '/service']);
  expect((await syncer.status()).verdict?.state).toBe('bad');
}

nightlyTest('foreign-program')(
  'under --ha, an instance that waits after an error can be promoted',
  async () => {
    using folder = new CertificateFolder();
    const token = folder.write('token', `${'0123456789abcdef'.repeat(2)}\n`);
    await using pair = await RegistryPair.start({ args: [`--http-token-file=${token}`] });
    const { syncer, ensemble } = pair;
    await using shell = new Shell(ensemble);
    await shell.run('open a 30000');
    await shell.run(`create a EPHEMERAL ${PROVIDER} 1`);
    syncer.start(['--ha']);
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    syncer.start(['--ha', `--source-endpoints=127.0.0.1:${ensemble.servers[0]?.clientPort}`]);
    await syncer.until(({ phase }) => phase === 'stopped');
    const running = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
    await using promote = new Program(['promote', '--accept-loss', ...running, ...pair.args]);
    expect(await promote.exited(), promote.stdout + promote.stderr).toBe(0);
  },
);

describe('a diverged ensemble', () => {
  test.each(
    firstVariant([
      { command: ['promote', '--accept-loss'], flags: [] },
      { command: ['resync'], flags: ['--ha'] },
    ]),
  )('$flags: the providers stay registered until $command', async ({ command, flags }) => {
    using folder = new CertificateFolder();
    const token = folder.write('token', `${'0123456789abcdef'.repeat(2)}\n`);
    const args = [`--http-token-file=${token}`, `--lease-ttl-floor=${FLOOR}s`, ...flags];
    await using pair = await RegistryPair.start({ tickTime: 500, args });
    const { syncer } = pair;
    await stopWithProvider(pair);
    if (flags.length === 0) expect(await syncer.code('/readyz')).toBe(503);
    const running = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
    const options = pair.args.filter(arg => arg !== '--ha');
    await using decision = new Program([...command, ...running, ...options]);
    expect(await decision.exited(), decision.stdout + decision.stderr).toBe(0);
    await until(async () => !(await pair.keys()).has(PROVIDER), 'the provider to be deleted');
    const isResync = command[0] === 'resync';
    await syncer.until(({ phase }) => phase === (isResync ? 'replicating' : 'promoted'));
    expect((await pair.keys()).has('/service')).toBe(!isResync);
    expect(await syncer.kill('SIGTERM')).toBe(0);
  });
});

nightlyTest('foreign-program')(
  'a restart without the ensemble renews the leases of its sessions',
  async () => {
    await using pair = await RegistryPair.start({});
    const { syncer, ensemble, destination } = pair;
    await using shell = new Shell(ensemble);
    await shell.run('open a 30000');
    await shell.run(`create a EPHEMERAL ${PROVIDER} 1`);
    syncer.start();
    await syncer.caughtUp();
    await ensemble.servers[0]?.stop();
    await syncer.kill('SIGTERM');
    const [, lease = ''] = (await destination.etcdctl(['lease', 'list'])).split('\n');
    await expectRenewalAfter(() => syncer.start(), destination, lease);
  },
);
