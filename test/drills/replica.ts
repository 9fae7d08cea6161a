import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { runHostile } from '../replica/kit/hostile-run.ts';
import { runFailover, runSwitchover } from '../replica/kit/promotion-runs.ts';
import { type Drill, type DrillOptions, releaseFor, spread } from './findings.ts';
import { KubernetesProgram, missingKubernetesTools } from './kubernetes-clients.ts';

export const replicaKills: Drill = {
  name: 'replica-kills',
  about: "replica mode: the oracle's load, while etcd-syncer and members of both sides are killed",
  async run(options, findings) {
    const { requests: operations, kills } = options;
    for (const { name, programs, size, seed } of roundsOf(options)) {
      await findings.part(name, async () => {
        const onProgress = (requests: number): void =>
          console.error(`    hashes match after ${requests} requests`);
        const run = { programs, seed, operations, kills, size, sourceSize: size, onProgress };
        const { requests, compactions, rows, differences } = await runHostile(run);
        findings.figure(
          name,
          `seed ${seed}, ${requests} requests, ${compactions} compactions, ${rows} rows`,
        );
        findings.none(`${name}: differences`, differences);
      });
    }
  },
};

export const replicaPromotions: Drill = {
  name: 'replica-promotions',
  about: "replica mode: a planned promotion under Kubernetes' storage client, and a failover",
  missingTools: missingKubernetesTools,
  async run(options, findings) {
    using kubernetes = await KubernetesProgram.build();
    const pauses: number[] = [];
    for (const { name, programs, size } of roundsOf(options)) {
      await findings.part(name, async () => {
        const planned = await runSwitchover(programs, size, kubernetes);
        const { lost, missed, twice, miscounted, wrongInKubernetes, pauseMs } = planned;
        const isCorrect = lost + missed + twice + miscounted + wrongInKubernetes === 0;
        findings.check(`${name}: planned promotion`, isCorrect, JSON.stringify(planned));
        pauses.push(pauseMs);
        const failover = await runFailover(programs, size);
        const hasSkipped = failover.next > failover.known && failover.isRefused;
        findings.check(`${name}: failover`, hasSkipped, JSON.stringify(failover));
      });
    }
    findings.figure('write pause of a planned promotion in ms', spread(pauses));
  },
};

interface Round {
  readonly name: string;
  readonly programs: EtcdBinaries;
  readonly size: number;
  readonly seed: number;
}

/** Every release with one member, then every release with three, and so on. */
function roundsOf(options: DrillOptions): Round[] {
  return Array.from({ length: options.rounds }, (_, round) => {
    const programs = releaseFor(options, round);
    const size = Math.floor(round / options.releases.length) % 2 === 0 ? 1 : 3;
    return {
      name: `etcd ${programs.version}, size ${size}`,
      programs,
      size,
      seed: options.seed + round,
    };
  });
}
