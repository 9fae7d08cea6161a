import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { createLogger } from '../../base/logger.ts';
import { printable } from '../../base/util/printable.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { completeEtcdctl } from '../../config/suggestions.ts';
import { removeStoredLearner } from '../../learner/membership/remove-learner.ts';
import { hasAdminSocket } from '../../pair/find/service-list.ts';
import { isMarkedPromoted } from '../../replica/records/end-markers.ts';
import { releaseStandby } from '../../replica/setup/release-standby.ts';
import { removeSharedLearner } from '../../sources/raft/ha/remove-shared-learner.ts';
import { recordLeft } from '../../storage/data-dir/left-learner.ts';
import { interruptSignal, stderrLogger } from '../terminal/command-io.ts';
import { addOptions, configOf } from '../options/command-options.ts';
import { inCurrentDirection } from '../stored-direction.ts';

/*
 * The `leave` command. It removes the learner, and records in the data directory that this was
 * deliberate, so that a restart with --join does not add a new one.
 */

const EXAMPLES = `
Stop the service first (with --ha, every instance), or it may add a new learner.

Examples:
  etcd-syncer leave --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer
  etcd-syncer leave --config=/etc/etcd-syncer/config.yaml --release-standby

In replica mode, the standby has no leader afterwards unless it is released. A released standby keeps its copy of
the data, and both clusters accept writes. To move clients to it, use \`promote\` or \`switchover\` instead. If the
release is interrupted, run it again.`;

const ASK_OTHERS =
  'With --ha, another instance may have added a newer learner: run this command there too.';
const STOP_OTHERS =
  'Another instance that is still running will take over and add a new learner: stop it, and run this command there too.';

export function leaveCommand(parent: Command): void {
  addOptions(parent.command('leave'), 'leave')
    .description("remove etcd-syncer's learner from the source; a running etcd-syncer then exits")
    .option(
      '--release-standby',
      'also make the standby an ordinary, writable cluster (replica mode)',
    )
    .addHelpText('after', EXAMPLES)
    .action(async options => {
      const leave = options.releaseStandby === true ? leaveBoth : leaveSource;
      await leave(configOf(options));
    });
}

async function leaveSource(given: Config): Promise<void> {
  const config = await inCurrentDirection(given);
  const logger = createLogger({ level: config.logLevel, format: config.logFormat });
  const context = contextOf(config, logger);
  const identity = await config.dataDir.identity.read();
  const expectsTakeover = config.ha && hasAdminSocket(given.dataDir.path);
  const own = identity && (await removeStoredLearner(context));
  if (own !== undefined) await recordLeft(config.dataDir, own.memberId);
  const { removed, note } = own?.wasMember
    ? { removed: own.memberId, note: expectsTakeover ? STOP_OTHERS : undefined }
    : await leaveShared(context);
  if (removed !== undefined)
    process.stdout.write(`Removed learner ${removed.toString(16)} from the source.\n`);
  else if (own !== undefined)
    process.stdout.write(
      `Learner ${own.memberId.toString(16)} is no longer a member of the source.\n`,
    );
  else {
    const text = `no learner is recorded in ${config.dataDir}`;
    throw new SyncerError('DATA_DIR', note === undefined ? text : `${text}. ${note}`);
  }
  if (note !== undefined) process.stdout.write(`${printable(note)}\n`);
  if (config.mode === 'replica' && !(await isMarkedPromoted(config.dataDir)))
    process.stderr.write(
      'The standby has no leader. To make it writable, add --release-standby.\n',
    );
}

/** Under --ha, another instance may have added a newer learner than this data directory's. */
async function leaveShared(context: Context): Promise<{ removed?: bigint; note?: string }> {
  const { sourceEndpoints, destEndpoints, dataDir } = context.config;
  // In replica mode, the standby has no record of the learner.
  if (sourceEndpoints.length === 0 || destEndpoints.length === 0 || existsSync(dataDir.standby))
    return { note: ASK_OTHERS };
  try {
    const shared = await removeSharedLearner(context);
    if (shared === undefined) return {};
    if (shared.usedBy === undefined) return { removed: shared.memberId };
    return {
      note: `Learner ${shared.memberId.toString(16)} remains, because instance ${shared.usedBy} is using it. Stop every instance, and repeat this command.`,
    };
  } catch (error) {
    return { note: `${ASK_OTHERS} It could not be looked up: ${toSyncerError(error).message}` };
  }
}

async function leaveBoth(config: Config): Promise<void> {
  if (config.mode !== 'replica' && !existsSync(config.dataDir.members)) {
    const text = '--release-standby needs --mode=replica: a mirror is an ordinary cluster already';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const signal = interruptSignal('the release is unfinished: run the same command again');
  const directed = await inCurrentDirection(config);
  const released = await releaseStandby(contextOf(config, stderrLogger(config)), signal);
  const cluster = `Cluster ${released.clusterId.toString(16)} (${printable(released.members)})`;
  for (const id of released.learners?.removed ?? [])
    process.stdout.write(`Removed learner ${id.toString(16)} from the source.\n`);
  process.stdout.write(
    released.wasStandby
      ? `${cluster} is released: it has its own leader, and accepts writes.\n`
      : `${cluster} has no virtual members, so there was nothing to release.\n`,
  );
  for (const id of released.learners?.kept ?? []) {
    const text = `The source has another learner. If it is a lost instance's, run \`etcdctl member remove ${id.toString(16)}\`.\n`;
    process.stdout.write(completeEtcdctl(text, directed, false));
  }
  if (existsSync(config.dataDir.instances))
    process.stdout.write(
      'Run this command for the other instances too, or they take it for a promotion.\n',
    );
}
