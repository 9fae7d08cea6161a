import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { EMPTY_BYTES, fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { isActive, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { compareRevisions, firstRevision, readRevisions } from '../../mirror/guards/revisions.ts';
import { admitAt } from '../../mirror/guards/state-table.ts';
import { learnerRecordKey } from '../../mirror/ha/leader-key.ts';
import { withoutDestination } from '../../mirror/ha/learner-record.ts';
import { addOptions } from '../options/command-options.ts';
import { currentConfigOf } from '../options/current-config.ts';
import { printResult, stderrLogger } from '../terminal/command-io.ts';
import { restoreCommands, type StandbyMember } from '../terminal/shell-commands.ts';

/*
 * The `lift` command, which prints how to raise ("lift") the destination's revision far above the
 * source's. In mirror mode the two clusters count revisions independently. If the destination's is
 * lower at a failover, clients that remember a source revision can mistake old data for new.
 */

const EXAMPLES = `
Examples:
  etcd-syncer lift --config=/etc/etcd-syncer/config.yaml

Only prints the commands, and changes nothing. Stop every etcd-syncer of the pair first: anything written to the
standby after the snapshot is lost. See "Raise the revision of a standby" in docs/2-set-up/mirror-mode.md.`;

const FILE = 'standby.db';

/**
 * The commands that raise a standby's revision by saving a snapshot and restoring it with
 * --bump-revision.
 */
interface LiftCommands {
  /** Commands to run while the members are running. */
  readonly save: readonly string[];
  /** One command per member, to run after all members have been stopped. */
  readonly restore: readonly string[];
}

export function liftCommand(parent: Command): void {
  addOptions(parent.command('lift'), 'run')
    .description("print the commands that raise the standby's revision far above the primary's")
    .option('--json', 'print the commands as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      const config = await currentConfigOf(options);
      if (config.mode === 'replica') {
        const text =
          "lift needs --mode=mirror: in replica mode the standby already has the primary's revisions";
        throw new SyncerError('CONFIG_INVALID', text);
      }
      requireEndpoints('dest', config);
      const logger = stderrLogger(config);
      using destination = await destinationCluster(contextOf(config, logger)).connect();
      using source =
        config.sourceEndpoints.length === 0
          ? undefined
          : await sourceCluster(contextOf(config, logger)).connect();
      await requireStandby(config, destination);
      const revisions = await readRevisions(config, source, destination);
      const { state, text } = compareRevisions(revisions.source, revisions.destination);
      const commands = await planLift(config, destination, revisions);
      const isDone = commands.save.length === 0;
      const instructions = isDone ? `Nothing to do: ${text}.\n` : formatInstructions(commands);
      printResult(options, { state, commands }, () => instructions);
    });
}

/** Throws DEST_PROMOTED, because restoring a promoted cluster would lose its clients' writes. */
async function requireStandby(config: DestinationConfig, client: EtcdClient): Promise<void> {
  const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  if (!checkpoints.some(isActive)) for (const each of checkpoints) admitAt(each, 'lift');
}

/** Returns no commands if the standby's revision is high enough. */
export async function planLift(
  config: Config,
  client: EtcdClient,
  { source, destination }: { readonly source: number; readonly destination: number },
): Promise<LiftCommands> {
  // The restore compacts, which would cancel every watch that resumes below the target.
  const target = config.skipCompaction ? source + 1 : firstRevision(source, undefined);
  if (compareRevisions(source, destination).state === 'high' || destination >= target)
    return { save: [], restore: [] };
  const increase = target - destination;
  const etcdctl = ['etcdctl', ...etcdctlFlags(config, client).map(shellQuote)].join(' ');
  const records = await readLearnerRecords(config, client);
  return {
    save: [
      ...records.map(([key, value]) => `${etcdctl} put ${shellQuote(key)} ${shellQuote(value)}`),
      `${etcdctl} snapshot save ${FILE}`,
    ],
    restore: restoreCommands(FILE, await listVoters(client), {
      token: `revision-${target}`,
      flags: [`--bump-revision=${increase}`, '--mark-compacted'],
    }),
  };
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
async function listVoters(client: EtcdClient): Promise<readonly StandbyMember[]> {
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

function formatInstructions({ save, restore }: LiftCommands): string {
  return `1. Make sure that every etcd-syncer of this pair is stopped and nothing else writes to the standby. Save its data:

  ${save.join('\n  ')}

2. Stop all standby members and move their data directories aside. Copy the file to each member and restore it:

  ${restore.join('\n\n  ')}

3. Start all members, then every etcd-syncer.
`;
}
