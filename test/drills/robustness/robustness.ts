import { leaderOf } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import type { Drill } from '../findings.ts';
import { Clients, missingClientTools } from './clients.ts';
import { standbyEndpoints, startPair } from './deployment.ts';
import { type Scenario, STEPS } from './steps.ts';
import { validate } from './validate.ts';

/** Clients of both clusters must see a single etcd, as checked by etcd's own validators. */
export const robustness: Drill = {
  name: 'robustness',
  about:
    "replica mode under etcd's linearizability and watch validators, with kills and a promotion",
  missingTools: missingClientTools,
  async run(options, findings) {
    await using clients = await Clients.start();
    await using pair = await startPair(options);
    const scenario: Scenario = {
      pair,
      clients,
      findings,
      heldLocks: ['held-lock'],
      formerLeaderDirs: [],
    };
    try {
      for (const [name, step] of STEPS) {
        console.error(`  ${name}`);
        await step(scenario);
      }
      console.error('  validate');
      const dataDirs = [...scenario.formerLeaderDirs, (await leaderOf(pair, pair.members)).dataDir];
      await validate(scenario, { dataDirs, hasStaleRead: true, roleChanges: 1 });
      await untilStandbyAgrees(scenario);
    } catch (error) {
      console.error(`the end of etcd-syncer's log:\n${pair.syncer.output.slice(-4_000)}`);
      throw error;
    }
    if (!findings.passed) console.error(clients.log);
  },
};

async function untilStandbyAgrees({ pair }: Scenario): Promise<void> {
  const endpoints = standbyEndpoints(pair);
  await until(async () => {
    const hashes = await Promise.all(endpoints.map(url => pair.hashOf(url)));
    if (new Set(hashes.map(hash => JSON.stringify(hash))).size === 1) return true;
    throw new Error(JSON.stringify(hashes));
  }, "equal hashes at the standby's members");
}
