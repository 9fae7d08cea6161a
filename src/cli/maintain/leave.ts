import { existsSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { CopyCounts } from '../../modes/commands.ts';
import { commandIn, commandInAnyMode } from '../modes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { currentConfigOf } from '../options/load-config.ts';
import { leaveSource } from '../pair/leave.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { commandContext, interruptSignal } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';

const EXAMPLES = `
Stop the service first, or it may add a new learner. With --ha, this command refuses while another instance runs.

Examples:
  etcd-syncer leave --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer
  etcd-syncer leave --config=/etc/etcd-syncer/config.yaml --release-standby
  etcd-syncer leave --config=zookeeper.yaml --delete-keys    # abandon a migration from ZooKeeper

In replica mode, the standby has no leader afterwards unless it is released. A released standby keeps its copy of
the data, and both clusters accept writes. To move clients to it, use \`promote\` or \`switchover\` instead. If the
release is interrupted, run it again.`;

export function leaveCommand(parent: Command): void {
  const command = addOptions(parent.command('leave'), 'leave')
    .option(
      '--release-standby',
      'also make the standby an ordinary, writable cluster (replica mode)',
    )
    .addOption(
      new Option(
        '--delete-keys',
        "with a ZooKeeper source: delete the copied keys from etcd, and keep those of etcd's own clients",
      ).conflicts('releaseStandby'),
    )
    .option('--yes', 'do not ask before --delete-keys')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: Flags) => {
    const current = await currentConfigOf(options);
    if (options.deleteKeys === true) return await abandonMigration(current, options);
    if (options.releaseStandby === true) return await leaveBoth(current, options);
    return await leaveSourceOnly(current, options);
  });
}

async function leaveSourceOnly(config: Config, flags: Flags): Promise<Reported> {
  // The data directory may still record a learner from an earlier --source=raft.
  if (config.source !== 'raft' && (await config.dataDir.identity.read()) === undefined)
    return printChange(flags, { changed: false }, () => [
      `--source=${config.source} adds no learner, so there is none to remove.`,
    ]);
  const { memberId, wasMember, note } = await leaveSource(commandContext(config));
  const id = memberId.toString(16);
  // These name no role, because after a failover the learner's cluster is no longer the primary.
  const reported = printChange(flags, { changed: wasMember, member_id: id, note }, () => [
    wasMember ? `Removed learner ${id}.` : `Learner ${id} is no longer a member.`,
    ...(note === undefined ? [] : [printable(note)]),
  ]);
  if (modeFacts(config).leadsStandby && (await config.dataDir.standbyPromoted.read()) === undefined)
    print(
      process.stderr,
      'The standby has no leader. To make it writable, add --release-standby.\n',
    );
  return reported;
}

async function abandonMigration(config: Config, flags: Flags): Promise<Reported> {
  if (config.source !== 'zookeeper')
    throw new SyncerError('CONFIG_INVALID', '--delete-keys needs --source=zookeeper');
  const { deleteCopy } = commandIn(config, '--source=zookeeper');
  const signal = interruptSignal('some keys remain: run the same command again');
  const approve = ({ own, others }: CopyCounts): Promise<void> => {
    const text = `etcd has ${formatCountOf(own, 'key')} from ZooKeeper, and ${formatCountOf(others, 'key')} of its own clients under the same prefixes. Consumers that use etcd will lose ZooKeeper's providers.`;
    print(process.stderr, `${text}\n`);
    return confirm('Delete the keys from ZooKeeper?', flags);
  };
  await using _ = await config.dataDir.lock();
  const { own, others, saved } = await deleteCopy(commandContext(config), approve, signal);
  return printChange(flags, { changed: own > 0, deleted: own, kept: others, saved }, () => [
    `Deleted ${formatCountOf(own, 'key')}${own > 0 ? ' and the checkpoint' : ''}, and kept ${formatCountOf(others, 'key')}. Disable the service, or its next start copies ZooKeeper again.`,
    ...(saved === undefined ? [] : [`The keys are saved in ${printable(saved)}`]),
  ]);
}

async function leaveBoth(current: Config, flags: Flags): Promise<Reported> {
  const config = configOf(flags);
  // A data directory that lists a standby's members needs no --mode.
  const releaseStandby = existsSync(config.dataDir.members)
    ? commandInAnyMode('leave --release-standby')
    : commandIn(config, 'leave --release-standby');
  const signal = interruptSignal('the release is unfinished: run the same command again');
  const released = await releaseStandby(commandContext(config), signal);
  const { clusterId, members, wasStandby, learners } = released;
  const inHex = (ids: readonly bigint[] = []): string[] => ids.map(id => id.toString(16));
  const result = {
    changed: wasStandby || Boolean(learners?.removed.length),
    cluster_id: clusterId.toString(16),
    removed_learners: inHex(learners?.removed),
    other_learners: inHex(learners?.kept),
  };
  const cluster = `Cluster ${result.cluster_id} (${printable(members)})`;
  return printChange(flags, result, () => [
    ...result.removed_learners.map(id => `Removed learner ${id} from the primary.`),
    wasStandby
      ? `${cluster} is released: it has its own leader, and accepts writes.`
      : `${cluster} has no virtual members, so there was nothing to release.`,
    ...result.other_learners.map(id => {
      const text = `The primary has another learner. If it is a lost instance's, run \`etcdctl member remove ${id}\`.`;
      return completeEtcdctl(text, current, false);
    }),
    ...(existsSync(config.dataDir.instances)
      ? ['Run this command for the other instances too, or they take it for a promotion.']
      : []),
  ]);
}
