// @module-tag ci
// @module-tag data-safety

import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { createEtcdPki, pairTls } from '../kit/etcd-pki.ts';
import { atNight } from '../kit/nightly.ts';
import type { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { run, startPair } from '../replication/rehearsal-kit.ts';

const FAIL_OVER = ['promote', '--accept-loss', '--json', '--log-format=json'];
const GRACE = '--lease-grace=600';
/** In seconds. The lease has to last until the primary is killed. */
const TTL = 15;

const KINDS = [
  { mode: 'mirror', by: 'the service' },
  { mode: 'mirror', by: 'the standby alone' },
  { mode: 'replica', by: 'the service' },
  { mode: 'replica', by: 'the standby alone' },
] as const;

type Kind = (typeof KINDS)[number];

/** CI has each mode and each way once. */
const SELECTED = atNight('variant', KINDS) ?? [KINDS[0], KINDS[3]];

/** A pair with a registration, whose primary is dead. Only the kind that needs the service has one. */
async function afterDisaster({ mode, by }: Kind, security: Awaited<ReturnType<typeof secure>>) {
  const flags = [`--mode=${mode}`, '--after-promote', ...security.flags];
  const pair = await startPair(flags, 1, security.source, security.standby);
  const { source, standby, syncer } = pair;
  await run(source, 'put /a 1', 'put /a 2');
  await security.enableAuth(source, mode === 'mirror' ? standby : undefined);
  if (mode === 'replica') standby.ctlFlags = [...standby.ctlFlags, ROOT];
  syncer.start();
  await syncer.caughtUp();
  // Only now, because nothing renews the lease, and the first copy may take longer than its TTL.
  const [, lease = ''] = (await source.etcdctl(['lease', 'grant', `${TTL}`])).split(' ');
  await run(source, `put /services/a 1 --lease=${lease}`, 'put /b 1');
  await until(async () => (await standby.etcdctl(['get', '/b', '--consistency=s'])) !== '', '/b');
  expect(await standby.etcdctl(['get', '/services/a', '--consistency=s'])).not.toBe('');
  await source.members[0]?.stop('SIGKILL');
  if (by !== 'the service') await syncer.kill();
  if (by === 'the standby alone') rmSync(syncer.dataDir, { recursive: true });
  const alone = by === 'the standby alone' ? ['--standby-only'] : [];
  const promote = (...more: string[]): Program => pair.start([...FAIL_OVER, ...alone, ...more]);
  return { ...pair, promote };
}

const ROOT = '--user=root:secret';

async function secure(stack: AsyncDisposableStack) {
  const [a, b] = [stack.use(new CertificateFolder()), stack.use(new CertificateFolder())];
  const [source, standby] = [await createEtcdPki(a, 'a'), await createEtcdPki(b, 'b')];
  const { tls, ctlFlags, standbyTls, standbyCtlFlags, syncerArgs } = pairTls(source, standby);
  const logins = Object.entries({ source, dest: standby }).flatMap(([side, { syncer }]) => {
    const file = join(dirname(syncer.cert), 'password');
    writeFileSync(file, 'secret', { mode: 0o600 });
    return [`--${side}-user=root`, `--${side}-password-file=${file}`];
  });
  return {
    flags: [...syncerArgs, ...logins],
    source: { tls, ctlFlags },
    standby: { tls: standbyTls, ctlFlags: standbyCtlFlags },
    async enableAuth(...clusters: (EtcdCluster | undefined)[]) {
      for (const cluster of clusters.filter(each => each !== undefined)) {
        await run(cluster, 'user add root:secret', 'user grant-role root root', 'auth enable');
        cluster.ctlFlags = [...cluster.ctlFlags, ROOT];
      }
    },
    loseSourceFiles: () => rmSync(dirname(source.syncer.cert), { recursive: true }),
  };
}

/** The command stays for the grace, so the test ends it once clients can switch. */
async function untilOpen(command: Program): Promise<void> {
  await until(
    () => !command.isRunning || /switch clients to|"step":"settling/i.test(command.stderr),
    'a promotion',
  );
  if (!command.isRunning) expect(await command.exited(), command.stdout + command.stderr).toBe(0);
}

/** No client renews the registration, so only a grace keeps it for longer than its TTL. */
async function expectGrace(standby: EtcdCluster): Promise<void> {
  await setTimeout((TTL + 3) * 1_000);
  expect(await standby.etcdctl(['get', '/services/a'])).toContain('/services/a');
}

describe.concurrent.each(SELECTED)('a failover in $mode mode by $by', kind => {
  test("needs only the standby's files, with TLS and auth", async () => {
    await using stack = new AsyncDisposableStack();
    const security = await secure(stack);
    const pair = stack.use(await afterDisaster(kind, security));
    security.loseSourceFiles();
    await using command = pair.promote(GRACE);
    await untilOpen(command);
    await expectGrace(pair.standby);
    await run(pair.standby, 'put /after 1');
  });
});
