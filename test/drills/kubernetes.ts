import { setTimeout as sleep } from 'node:timers/promises';
import { PromotePair } from '../kit/promote-pair.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';
import {
  KubernetesClients,
  KubernetesProgram,
  type KubernetesReport,
  missingKubernetesTools,
} from './kubernetes-clients.ts';
import { STANDBYS, type Standby } from './standbys.ts';
import { SwitchedAddress } from './switched-address.ts';

/**
 * Clients write for this long before etcd-syncer starts, so that a standby filled by `run` has a
 * lower revision than the source.
 */
const BEFORE_MS = 10_000;
const START_MS = 120_000;
/** Long enough for a leader election candidate to lose leadership, and for another to win it. */
const AFTER_MS = 30_000;

/**
 * Tests the parts of Kubernetes that remember revisions across a promotion. The etcd address is
 * switched, and no client is restarted.
 */
export const kubernetes: Drill = {
  name: 'kubernetes',
  about: "Kubernetes' storage, caches, stale objects and elections across promotions",
  missingTools: missingKubernetesTools,
  async run(options, findings) {
    using program = await KubernetesProgram.build();
    for (const standby of STANDBYS) {
      for (const isPlanned of [true, false]) {
        const name = `${standby.name}, ${isPlanned ? 'planned' : 'unplanned'}`;
        await findings.part(name, () =>
          runScenario(program, options, standby, isPlanned, name, findings),
        );
      }
    }
  },
};

async function runScenario(
  program: KubernetesProgram,
  options: DrillOptions,
  standby: Standby,
  isPlanned: boolean,
  name: string,
  findings: Findings,
): Promise<void> {
  await using setup = await PromotePair.start(options);
  const { source, destination, syncer } = setup.pair;
  await using address = await SwitchedAddress.to(source.endpoints[0] ?? '');
  await using clients = new KubernetesClients(program, address.url);
  await clients.secondsUntil(isFresh, performance.now(), 'the first writes');
  await sleep(BEFORE_MS);
  await standby.prepare(setup.pair, options.destination);
  syncer.start();
  await syncer.until(({ phase }) => phase === 'replicating', START_MS);
  await sleep(BEFORE_MS);
  await clients.secondsUntil(isFresh, performance.now(), 'fresh caches at the source');

  const before = clients.now;
  const closedMs = performance.now();
  address.close();
  if (!isPlanned) await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  const { code, status } = await setup.promote([
    '--leases-in-background',
    ...(isPlanned ? [] : ['--accept-loss']),
  ]);
  if (code !== 0) throw new Error(`promote exited with ${code}: ${JSON.stringify(status)}`);
  address.switchTo(destination.endpoints[0] ?? '');
  const openMs = performance.now();
  const figure = (what: string, seconds: number): void =>
    findings.figure(`${name}: ${what}`, seconds.toFixed(1));
  figure('seconds until clients can switch', (openMs - closedMs) / 1_000);
  const { destination_revision: standbyRevision, highest_revision: highest } = status;
  findings.figure(
    `${name}: standby revision, highest source revision`,
    `${standbyRevision}, ${highest}`,
  );
  const { written } = clients.now;
  const wait = (condition: (report: KubernetesReport) => boolean, what: string): Promise<number> =>
    clients.secondsUntil(condition, openMs, what);
  figure(
    'further seconds until the first write',
    await wait(report => report.written > written, 'a write'),
  );
  const seconds = await wait(
    report => report.written > written && isFresh(report),
    'fresh caches',
  ).catch(() => undefined);
  findings.check(
    `${name}: further seconds until lists and caches are fresh`,
    seconds !== undefined,
    seconds?.toFixed(1) ?? 'they stay stale',
  );
  await sleep(AFTER_MS);

  const after = clients.now;
  const check = (what: string, holds: boolean, shown: string | number): void =>
    findings.check(`${name}: ${what}`, holds, shown);
  check(
    'caches stay fresh',
    isFresh(after),
    `${after.oldInCache} stale objects, ${after.oldInList} in lists`,
  );
  const { oldRefused, oldAccepted } = after;
  check(
    'writes of stale objects',
    oldAccepted === 0,
    `${oldRefused} rejected, ${oldAccepted} accepted`,
  );
  check('false conflicts', after.conflicts === 0, after.conflicts);
  const lost = after.lost - before.lost;
  if (isPlanned) check('acknowledged writes lost', lost === 0, lost);
  else findings.figure(`${name}: acknowledged writes lost`, lost);
  const compacted = await destination.etcdctl(['get', 'compact_rev_key', '--print-value-only']);
  check('compaction continues', Number(compacted) > Number(standbyRevision), compacted.trim());
  check('overlapping leaders', after.doubles === 0, after.doubles);
  findings.figure(`${name}: writes, leader terms`, `${after.written}, ${after.terms}`);
}

function isFresh({ written, oldInCache, oldInList }: KubernetesReport): boolean {
  return written > 0 && oldInCache === 0 && oldInList === 0;
}
