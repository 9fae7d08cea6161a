import { ok } from 'node:assert/strict';
import { insist } from './commands.ts';
import { untilListening } from './procedures.ts';
import type { World } from './world.ts';

const PROMOTE = ['promote', '--accept-loss'];
const PAST_RETURN: readonly (string | undefined)[] = ['claiming', 'promoting'];

interface Report {
  readonly revision: number;
}

/**
 * The checklist in failover.md. Starts or resumes the failover away from the abandoned site.
 * It must succeed, unless a disk was lost too or a switchover has passed its point of no return.
 */
export async function failOver(
  world: World,
  phase?: string,
  instances = world.instances,
): Promise<void> {
  const { episode, standby, network } = world;
  if (episode.abandoned !== world.primary) return;
  await world.clients.stopTrial();
  if (episode.trial !== undefined) episode.trial.isRehearsing = false;
  await network.restore(standby.name);
  if (!standby.hasQuorum) standby.start();
  for (const instance of instances) instance.start();
  await untilListening(world, standby);
  const isMoot = async (): Promise<boolean> => {
    const views = await world.observe();
    const isSwitching = views.some(({ status }) =>
      PAST_RETURN.includes(status.switchover?.attempt?.step),
    );
    return (
      isSwitching ||
      episode.abandoned !== world.primary ||
      (await finishedReport(world)) !== undefined
    );
  };
  const result = await insist(world, [...PROMOTE, ...(episode.trial?.confirmation ?? [])], {
    phase,
    isMoot,
    mayRefuse: episode.hasLostDisk === true,
  });
  if (result?.outcome === 'at the phase') return;
  episode.abandoned = undefined;
  const report: Report | undefined =
    result?.outcome === 'done' ? JSON.parse(result.command.stdout) : await finishedReport(world);
  if (report === undefined) return;
  if (episode.operation !== undefined) episode.operation.isDone = true;
  const { receivedRevision = 0 } = episode.trial ?? {};
  ok(
    report.revision >= receivedRevision || episode.hasLostDisk,
    `the failover ends at revision ${report.revision}, but the rehearsal had received ${receivedRevision}`,
  );
  episode.trial = undefined;
  world.clients.ledger.failOver(report.revision);
  await switchClients(world);
}

/** Replica mode finishes an interrupted promotion by itself. After a restart, its report is gone. */
async function finishedReport(world: World): Promise<Report | undefined> {
  if (!world.isReplica || world.episode.operation?.name !== 'promote') return undefined;
  const statuses = (await world.observe()).map(({ status }) => status);
  if (statuses.filter(({ phase }) => phase === 'promoted').length < world.instances.length)
    return undefined;
  return { revision: Math.max(...statuses.map(({ promotion }) => promotion?.revision ?? 0)) };
}

/** Moves the clients to a standby that has been promoted. */
export async function switchClients(world: World): Promise<void> {
  if (!world.isReplica) world.clients.ledger.renumber();
  world.primary = world.standby;
  world.isPromoted = true;
  await noteFence(world);
}

/** An old primary is fenced if all its members list a majority of virtual members. */
async function noteFence(world: World): Promise<void> {
  const { standby: old } = world;
  if (!old.isComplete) return;
  await untilListening(world, old);
  const lists = await Promise.all(old.members.map(member => old.virtualUrls(member)));
  world.isFenced ||= lists.every(urls => urls.length > old.members.length);
}
