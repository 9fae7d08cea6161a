import { type Configuration, SitePair } from '../test/kit/sites/site-pair.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../test/kit/sites/supported.ts';
import { LARGE_QUOTA } from './clusters.ts';
import { expectSameKeys } from './compare.ts';
import * as onLoopback from './contenders.ts';
import { type Running, runSyncer, runTool } from './processes.ts';
import type { Replica } from './replica.ts';
import type { ScenarioOptions } from './types.ts';

/** One way to replicate a source at site a to site b, where the contender itself runs. */
export interface SiteContender extends Pick<onLoopback.Contender, 'name' | 'isSyncer'> {
  readonly configuration?: Configuration;
  readonly start: (options: ScenarioOptions, pair: SitePair) => Promise<Replica>;
}

function syncer(name: string, configuration: Configuration): SiteContender {
  const start: SiteContender['start'] = async (_, pair) => replicaOf(pair, runSyncer(pair.syncer));
  return { name, isSyncer: true, configuration, start };
}

export const MIRROR_MODE = syncer(onLoopback.MIRROR_MODE.name, 'raft');
/** Adopts the empty standby, which is part of its first copy's time. */
export const REPLICA_MODE = syncer(onLoopback.REPLICA_MODE.name, 'replica');
export const WATCH_SOURCE = syncer('watch source', 'watch');

export const LEARNER: SiteContender = {
  ...onLoopback.LEARNER,
  start: (_, pair) => onLoopback.startLearners(pair.source, pair.syncerHosts),
};

export const MAKE_MIRROR: SiteContender = {
  ...onLoopback.MAKE_MIRROR,
  async start(_, pair) {
    const { source, destination, syncer } = pair;
    const to = new URL(destination.members[0]?.advertisedClientUrl ?? '').host;
    const command = [...syncer.machine.launcher, source.programs.etcdctl];
    const args = [`--endpoints=${pair.sourceEndpoints(['line'])}`, 'make-mirror', to];
    const [program = '', ...rest] = [...command, ...args];
    return replicaOf(pair, await runTool(program, rest));
  },
};

/** Returns false, and says why, if this machine cannot create sites. */
export function hasSites({ progress }: ScenarioOptions): boolean {
  if (!canCreateSites()) progress(`not run: needs ${SITES_REQUIREMENT}`);
  return canCreateSites();
}

/** Starts both clusters, 30 ms apart, but not the contender. */
export function startSites(
  { source, members, build }: ScenarioOptions,
  contender: SiteContender | undefined,
  sourceFlags: readonly string[] = [],
): Promise<SitePair> {
  return SitePair.start({
    configuration: contender?.configuration ?? 'watch',
    programs: source,
    sourceSize: members,
    destinationSize: members,
    sourceFlags: [LARGE_QUOTA, ...sourceFlags],
    destinationFlags: [LARGE_QUOTA],
    syncerOptions: build,
  });
}

function replicaOf({ source, destination }: SitePair, running: Running): Replica {
  const [readUrl = ''] = destination.endpoints;
  return {
    ...running,
    members: destination.members,
    readUrl,
    async expectEqual() {
      await running.syncer?.caughtUp();
      await expectSameKeys(source.endpoints[0] ?? '', readUrl);
    },
  };
}
