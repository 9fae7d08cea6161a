import { SyncerError } from '../base/errors/errors.ts';
import { EMPTY_BYTES, fromByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { shellQuote } from '../base/util/shell-quote.ts';
import { isActive, readClusterCheckpoints } from '../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import type { DestinationConfig } from '../config/options/destination.ts';
import { requireEndpoints } from '../config/required.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import type { LiftPlan, Revisions } from '../modes/commands.ts';
import { compareRevisions, firstRevision, readRevisions } from './guards/revisions.ts';
import { admitAt } from './guards/state-table.ts';
import { learnerRecordKey } from './ha/leader-key.ts';
import { withoutDestination } from './ha/learner-record.ts';

/*
 * Plans how to raise ("lift") the destination's revision far above the source's. The two clusters
 * count revisions independently. If the destination's is lower at a failover, clients that remember a
 * source revision can mistake old data for new.
 */

const FILE = 'standby.db';

type Lift = NonNullable<LiftPlan['lift']>;

export async function planLift(context: Context, known?: Revisions): Promise<LiftPlan> {
  const { config } = context;
  requireEndpoints('dest', config);
  using standby = await destinationCluster(context).connect();
  const revisions = known ?? (await readPairRevisions(context, standby));
  const { state, text } = compareRevisions(revisions.source, revisions.destination);
  // The restore compacts, which would cancel every watch that resumes below the target.
  const target = config.skipCompaction
    ? revisions.source + 1
    : firstRevision(revisions.source, undefined);
  if (state === 'high' || revisions.destination >= target) return { state, text };
  const etcdctl = ['etcdctl', ...etcdctlFlags(config, standby).map(shellQuote)].join(' ');
  const records = await readLearnerRecords(config, standby);
  const save = [
    ...records.map(([key, value]) => `${etcdctl} put ${shellQuote(key)} ${shellQuote(value)}`),
    `${etcdctl} snapshot save ${FILE}`,
  ];
  const members = await listVoters(standby);
  const increase = target - revisions.destination;
  return { state, text, lift: { save, file: FILE, members, target, increase } };
}

async function readPairRevisions(context: Context, standby: EtcdClient): Promise<Revisions> {
  const { config } = context;
  using source =
    config.sourceEndpoints.length === 0 ? undefined : await sourceCluster(context).connect();
  await requireStandby(config, standby);
  return await readRevisions(config, source, standby);
}

/** Throws DEST_PROMOTED, because restoring a promoted cluster would lose its clients' writes. */
async function requireStandby(config: DestinationConfig, client: EtcdClient): Promise<void> {
  const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  if (!checkpoints.some(isActive)) for (const each of checkpoints) admitAt(each, 'lift');
}

/**
 * Under --ha, the instances share the learner's identity through records stored at the destination,
 * which name the destination's cluster ID. A restore changes that ID, so this returns the records
 * without it, to be written back before the snapshot is saved.
 */
async function readLearnerRecords(
  { checkpointPrefix }: DestinationConfig,
  client: EtcdClient,
): Promise<readonly (readonly [key: string, value: string])[]> {
  const { checkpoints } = await readClusterCheckpoints(client, checkpointPrefix);
  const found = await Promise.all(
    checkpoints.map(({ clusterId }) => {
      const key = learnerRecordKey(utf8ToByteString(checkpointPrefix), clusterId);
      return client.range({ key: fromByteString(key) });
    }),
  );
  return found
    .flatMap(({ kvs }) => kvs ?? [])
    .map(({ key, value }) => [
      Buffer.from(key ?? EMPTY_BYTES).toString('utf8'),
      withoutDestination(value ?? EMPTY_BYTES),
    ]);
}

/**
 * Returns the voting members that have been started at least once. Throws CONFIG_INVALID if there
 * are none.
 */
async function listVoters(client: EtcdClient): Promise<Lift['members']> {
  const { members } = await client.memberList();
  const found = (members ?? []).flatMap(({ name, peerURLs, isLearner }) =>
    name && peerURLs && peerURLs.length > 0 && isLearner !== true
      ? [{ name, peerUrls: peerURLs }]
      : [],
  );
  if (found.length > 0) return found;
  const text = `${client.endpoint} lists no members, and may be an \`etcd grpc-proxy\`: point --dest-endpoints at the members themselves`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/**
 * Returns the flags with which etcdctl connects to the destination as etcd-syncer does. etcdctl
 * prompts for the password.
 */
function etcdctlFlags(
  { destCacert, destCert, destKey }: DestinationConfig,
  client: EtcdClient,
): string[] {
  const flags = { cacert: destCacert, cert: destCert, key: destKey, user: client.user };
  const given = Object.entries(flags).filter(([, value]) => value !== undefined && value !== '');
  return [`--endpoints=${client.endpoint}`, ...given.map(([flag, value]) => `--${flag}=${value}`)];
}
