import { admitIn } from '../../base/errors/state-table.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import type { Context } from '../../config/context.ts';
import type { AdoptOptions, AdoptReport } from '../../modes/commands.ts';
import { formatId } from '../../transport/peer-http.ts';
import { describeContents } from '../core/adoption-guards.ts';
import { withStandbyPeers } from '../observe/locate-standby.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { type AdoptionRecord, adoptionFile } from '../records/adoption-record.ts';
import { withStoredDirection } from '../records/direction.ts';
import { knownClustersFile, urlsOf } from '../records/known-clusters.ts';
import { readStoredState } from '../records/stored-state.ts';
import { detectStage, type Stage } from './detect.ts';
import { type AdoptionPlan, planAdoption } from './plan.ts';
import { lockStopped, refuse } from './refusals.ts';
import { Adoption } from './steps.ts';

/* `etcd-syncer adopt`: the adoptions that `run` does not take upon itself. */

/** The checks are repeated if the confirmation has taken longer than this. */
const RECHECK_MS = 100;

/** @param given with the configuration as the operator wrote it */
export async function adoptDestination(
  given: Context,
  options: AdoptOptions,
): Promise<AdoptReport | 'adopted-before'> {
  const { dryRun, confirm, signal } = options;
  await using _ = dryRun ? undefined : await lockStopped(given.config.dataDir);
  admitIn(await readStoredState(given.config.dataDir), 'adopt');
  const directed = { ...given, config: await withStoredDirection(given.config) };
  using peers = await openPeerClient(standbyPeerSettings(directed.config), given.logger);
  const interrupted = await adoptionFile(given.config.dataDir).read();
  refuse(dryRun && interrupted && 'an adoption is unfinished: `adopt` or `run` ends it');
  if (interrupted !== undefined) {
    const step = interrupted.step === 'preparing' ? 'preparing' : 'rolling-back';
    const adoption = new Adoption(directed, { ...interrupted, step }, peers, signal);
    if (await adoption.run())
      return { ...reportOf(interrupted), adopted: true, saved: adoption.saved };
  }

  const context = await withStandbyPeers(directed);
  const stage = await detectStage(context, peers.http);
  if (await awaitsSeeding(context, stage, options)) return 'adopted-before';
  let plan = await makePlan(context, stage, peers, options);
  const report = reportOfPlan(plan);
  if (dryRun) return report;
  const askedMs = performance.now();
  await confirm(report);
  if (performance.now() - askedMs > RECHECK_MS) {
    const wasWarned = plan.overruled !== undefined;
    plan = await makePlan(context, await detectStage(context, peers.http), peers, options);
    refuse(
      !wasWarned && plan.overruled && `${plan.overruled.reason}, unlike in the confirmed plan`,
    );
  }
  if (directed.config.standbyPeers.length === 0) await rememberStandby(context, plan);

  signal.throwIfAborted();
  const adoption = new Adoption(
    context,
    plan.record,
    peers,
    new AbortController().signal,
    plan.source.revision,
  );
  signal.addEventListener('abort', () => void adoption.runner.abort(signal.reason));
  refuse(!(await adoption.run()) && 'another etcd-syncer is adopting the new standby');
  return { ...report, adopted: true, saved: adoption.saved };
}

/** True if an adoption has ended, and no service has run since, which would have added a learner. */
async function awaitsSeeding(
  { config: { dataDir } }: Context,
  { kind, view }: Stage,
  { overwrite = view.clusterId }: AdoptOptions,
): Promise<boolean> {
  if (kind !== 'standby' || overwrite !== view.clusterId) return false;
  return (await dataDir.standbySaved.read()) !== undefined && !(await dataDir.identity.read());
}

async function makePlan(
  context: Context,
  stage: Stage,
  peers: PeerClient,
  { signal, overwrite, force }: AdoptOptions,
): Promise<AdoptionPlan> {
  if (stage.kind === 'ordinary' && stage.adoptionBlocker) throw stage.adoptionBlocker;
  const { kind, view } = stage;
  refuse(
    kind !== 'ordinary' &&
      !view.members.some(isVirtual) &&
      'the standby has its virtual members already: start `etcd-syncer run`, which seeds it',
  );
  return await planAdoption(context, { view, peers, request: { overwrite, force }, signal });
}

/** A fenced cluster may no longer list its members at --dest-endpoints. */
async function rememberStandby({ config }: Context, { record }: AdoptionPlan): Promise<void> {
  const { clusterId, real: members } = record.cluster;
  const standby = { clusterId, members, retiredUrls: [], foundAt: config.destEndpoints };
  await knownClustersFile(config.dataDir).write({ standby });
}

function reportOf({ sourceId, cluster }: AdoptionRecord): AdoptReport {
  return {
    source: formatId(sourceId),
    destination: formatId(cluster.clusterId),
    members: cluster.real.map(({ name }) => name),
    virtual_members: urlsOf(cluster.virtual, 'peerUrls'),
    warnings: [],
    adopted: false,
  };
}

function reportOfPlan({
  record,
  source,
  destination: { contents, origin },
  overruled,
}: AdoptionPlan): AdoptReport {
  const fall = `the new standby's revision falls from ${contents.revision} to ${source.revision}: restart any client that has used it`;
  const warnings = contents.revision > source.revision ? [fall] : [];
  if (overruled !== undefined) {
    // Until the seeding, the destination has no leader, so the command cannot read its ID there.
    const command = `etcd-syncer promote --confirm-primary=${formatId(source.clusterId)} --cluster-id=${formatId(record.cluster.clusterId)} --accept-loss`;
    warnings.push(`${overruled.reason}: move its clients to the source, and run \`${command}\``);
  }
  return { ...reportOf(record), origin, contents: describeContents(contents) ?? 'none', warnings };
}
