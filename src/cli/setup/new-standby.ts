import { printable } from '../../base/util/printable.ts';
import type { Context } from '../../config/context.ts';
import type { NewStandbyReport } from '../../modes/commands.ts';
import { commandIn } from '../modes.ts';
import type { Flags } from '../options/command-options.ts';
import { printResult, stopOnSignal } from '../terminal/command-io.ts';
import { restoreCommands, runCommandOf, type StandbyMember } from '../terminal/shell-commands.ts';

export interface StandbyFlags extends Flags {
  readonly snapshot?: string;
  readonly clusterId?: bigint;
  readonly standbyOut?: string;
  readonly initialCluster?: readonly StandbyMember[];
  readonly standbyRevision?: number;
}

/**
 * Implements `bootstrap --standby-out`. Builds a database file with the source's data, from which a
 * new destination cluster (the standby) is restored, and prints the commands that restore it and
 * start replication.
 */
export async function buildNewStandby(context: Context, flags: StandbyFlags): Promise<void> {
  const { snapshot, clusterId, standbyOut: out = '', standbyRevision: revision } = flags;
  const standby = await commandIn(context.config, 'bootstrap').buildStandby({
    ...context,
    snapshot,
    clusterId,
    out,
    revision,
  });
  stopOnSignal(() => standby.stop());
  const report = await standby.run();
  const restore = restoreCommands(out, flags.initialCluster);
  const run = runCommandOf(flags);
  const result = {
    file: out,
    ...report,
    clusterId: report.clusterId.toString(16),
    commands: { restore, run },
  };
  printResult(flags, result, () => formatInstructions(out, report, restore, run));
}

function formatInstructions(
  out: string,
  { index, sourceRevision, revision, isAuthOn, held }: NewStandbyReport,
  restore: readonly string[],
  run: string,
): string {
  const summary = [
    `${out} contains the primary's data at revision ${sourceRevision}, entry ${index}.`,
    `The standby starts at revision ${revision}${isAuthOn ? ', with auth enabled' : ''}.`,
    ...held.map(what => `Auth change not applied: ${printable(what)}`),
  ];
  return `${summary.join('\n')}

1. Copy the file to each standby member and restore it (on etcd 3.4, use \`ETCDCTL_API=3 etcdctl\` instead of \`etcdutl\`):

  ${restore.join('\n\n  ')}

2. Start etcd on each member with these names, URLs and directories. Before or after that, start etcd-syncer:

  ${run}
`;
}
