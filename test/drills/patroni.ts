import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../kit/until.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';
import { PatroniCluster } from './patroni-cluster.ts';
import { TTL } from './patroni-member.ts';
import { missingPatroniTools, PatroniPrograms } from './patroni-programs.ts';
import { STANDBYS, type Standby } from './standbys.ts';

const CALM_MS = 5_000;
/** Time that operators take to decide on a failover after the source dies. */
const DECIDING_MS = 30_000;
/** Two Patroni loops, by which time it has refreshed its lease at the destination. */
const SETTLE_MS = 20_000;
/** Time that a Patroni failover may take beyond the TTL on a busy machine. */
const TAKEOVER_SECONDS = 15;

interface PromotionCase {
  readonly name: string;
  readonly failsafe: boolean;
  readonly isHarmless: boolean;
  run(cluster: PatroniCluster): Promise<void>;
}

const PROMOTION_CASES: readonly PromotionCase[] = [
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
 * Resumes only once the leader is listed, as docs/2-set-up/clients.md advises. While the leader's Patroni is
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
  missingTools: missingPatroniTools,
  async run(options, findings) {
    using programs = await PatroniPrograms.install();
    for (const standby of STANDBYS) {
      for (const promotion of PROMOTION_CASES) {
        const name = `${standby.name}: ${promotion.name}`;
        await findings.part(name, () =>
          runScenario(programs, options, standby, promotion, (what, holds, shown) =>
            findings.check(`${name}: ${what}`, holds, shown),
          ),
        );
      }
    }
  },
};

async function runScenario(
  programs: PatroniPrograms,
  options: DrillOptions,
  standby: Standby,
  promotion: PromotionCase,
  check: Findings['check'],
): Promise<void> {
  await using cluster = await PatroniCluster.start(programs, options, standby, promotion.failsafe);
  const leader = await cluster.leader();
  const { writer } = cluster;
  await sleep(CALM_MS);
  const beganMs = performance.now();
  await promotion.run(cluster);
  const openMs = performance.now();
  await until(() => writer.hasWrittenSince(openMs), 'a write after the promotion');
  await sleep(SETTLE_MS);
  const pause = writer.longestPause(beganMs);
  check('seconds without writes', !promotion.isHarmless || pause < 3, pause.toFixed(1));
  const leaderAfter = await cluster.leader();
  check('leader', leaderAfter === leader, leaderAfter === leader ? 'stays' : 'another');
  const missing = await cluster.missingRows();
  check('acknowledged rows lost', missing === 0, missing);
  const ttl = await cluster.leaderLeaseTtl();
  check("TTL of the leader's lease", ttl === TTL, ttl);

  const diedMs = performance.now();
  await leaderAfter.die();
  const deadline = (TTL + TAKEOVER_SECONDS) * 1_000;
  const hasFailedOver = await until(
    async () => writer.hasWrittenSince(diedMs + 1_000),
    'the other member to become leader',
    deadline,
  ).then(
    () => true,
    () => false,
  );
  const seconds = writer.longestPause(diedMs);
  check('seconds without writes after the leader is killed', hasFailedOver, seconds.toFixed(1));
}
