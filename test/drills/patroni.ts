import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../kit/until.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';
import { PatroniCluster } from './patroni-cluster.ts';
import { TTL } from './patroni-member.ts';
import { lackingForPatroni, PatroniPrograms } from './patroni-programs.ts';
import { STANDBYS, type Standby } from './standbys.ts';

const CALM_MS = 5_000;
/** Time that operators take to decide on a failover after the source dies. */
const DECIDING_MS = 30_000;
/** Two Patroni loops, by which time it has refreshed its lease at the destination. */
const SETTLE_MS = 20_000;
/** Time that a Patroni failover may take beyond the TTL on a busy machine. */
const TAKEOVER_SECONDS = 15;

interface CutOver {
  readonly name: string;
  readonly failsafe: boolean;
  readonly isHarmless: boolean;
  run(cluster: PatroniCluster): Promise<void>;
}

const CUT_OVERS: readonly CutOver[] = [
  {
    name: 'planned, Patroni started anew',
    failsafe: false,
    isHarmless: true,
    run: async cluster => {
      await cluster.control(['pause', '--wait']);
      await Promise.all(cluster.members.map(member => member.stop()));
      await cluster.promote([]);
      for (const member of cluster.members) {
        member.configure(cluster.destinationUrl);
        member.start();
      }
      await resume(cluster);
    },
  },
  {
    name: 'planned, address switched',
    failsafe: false,
    isHarmless: true,
    run: async cluster => {
      await cluster.control(['pause', '--wait']);
      cluster.address.close();
      await cluster.promote([]);
      cluster.address.switchTo(cluster.destinationUrl);
      await resume(cluster);
    },
  },
  { name: 'unplanned', failsafe: false, isHarmless: false, run: unplanned },
  { name: 'unplanned, failsafe_mode', failsafe: true, isHarmless: true, run: unplanned },
];

/**
 * Resumes only once the leader is listed, as docs/patroni.md advises. While the leader's Patroni is
 * unresponsive, another member would become a second primary.
 */
async function resume(cluster: PatroniCluster): Promise<void> {
  await until(() => cluster.listsLeader(), 'patronictl to list the leader');
  await cluster.control(['resume', '--wait']);
}

async function unplanned(cluster: PatroniCluster): Promise<void> {
  cluster.address.close();
  await cluster.killSource();
  await sleep(DECIDING_MS);
  await cluster.promote(['--accept-loss']);
  cluster.address.switchTo(cluster.destinationUrl);
}

/** Runs PostgreSQL under Patroni through each kind of promotion, and then kills its leader. */
export const patroni: Drill = {
  name: 'patroni',
  about: 'PostgreSQL under Patroni across promotions, with its leader killed after each',
  lacking: lackingForPatroni,
  async run(options, findings) {
    using programs = await PatroniPrograms.install();
    for (const standby of STANDBYS) {
      for (const cutOver of CUT_OVERS) {
        const name = `${standby.name}: ${cutOver.name}`;
        await findings.part(name, () =>
          one(programs, options, standby, cutOver, (what, holds, shown) =>
            findings.check(`${name}: ${what}`, holds, shown),
          ),
        );
      }
    }
  },
};

async function one(
  programs: PatroniPrograms,
  options: DrillOptions,
  standby: Standby,
  cutOver: CutOver,
  check: Findings['check'],
): Promise<void> {
  await using cluster = await PatroniCluster.start(programs, options, standby, cutOver.failsafe);
  const leader = await cluster.leader();
  const { writer } = cluster;
  await sleep(CALM_MS);
  const beganMs = performance.now();
  await cutOver.run(cluster);
  const openMs = performance.now();
  await until(() => writer.hasWrittenSince(openMs), 'a write after the promotion');
  await sleep(SETTLE_MS);
  const pause = writer.longestPause(beganMs);
  check('seconds without writes', !cutOver.isHarmless || pause < 3, pause.toFixed(1));
  const stays = await cluster.leader();
  check('leader', stays === leader, stays === leader ? 'stays' : 'another');
  const missing = await cluster.missingRows();
  check('acknowledged rows lost', missing === 0, missing);
  const ttl = await cluster.leaseOfLeader();
  check("TTL of the leader's lease", ttl === TTL, ttl);

  const diedMs = performance.now();
  await stays.die();
  const deadline = (TTL + TAKEOVER_SECONDS) * 1_000;
  const isNoticed = await until(
    async () => writer.hasWrittenSince(diedMs + 1_000),
    'the other member to become leader',
    deadline,
  ).then(
    () => true,
    () => false,
  );
  const seconds = writer.longestPause(diedMs);
  check('seconds without writes after the leader is killed', isNoticed, seconds.toFixed(1));
}
