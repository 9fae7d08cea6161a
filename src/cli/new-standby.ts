import type { Logger } from '../base/logger.ts';
import { printable } from '../base/util/printable.ts';
import type { Config } from '../config/options.ts';
import { NewStandby, type NewStandbyReport } from '../mirror/bootstrap/new-standby.ts';
import { answer, stopOnSignal } from './answering.ts';
import { restoreCommands, runCommandOf, type StandbyMember } from './next-commands.ts';
import { ProgressBar } from './progress-bar.ts';
import { sourceOf } from './sources.ts';

export interface StandbyFlags {
  readonly snapshot?: string;
  readonly clusterId?: bigint;
  readonly standbyOut?: string;
  readonly initialCluster?: readonly StandbyMember[];
  readonly standbyRevision?: number;
  readonly json?: boolean;
}

/** Makes the database file of a new standby, and says what comes next. */
export async function newStandby(
  config: Config,
  flags: Record<string, unknown> & StandbyFlags,
  logger: Logger,
): Promise<void> {
  const { snapshot, standbyOut: out = '' } = flags;
  const standby = new NewStandby({
    config,
    environment: process.env,
    logger,
    snapshot,
    clusterId: flags.clusterId,
    meet: sourceOf(config).identify,
    out,
    revision: flags.standbyRevision,
  });
  stopOnSignal(() => standby.stop());
  using _ = new ProgressBar(process.stderr, () => standby.progress);
  const report = await standby.run();
  const restore = restoreCommands(out, flags.initialCluster);
  const run = runCommandOf(flags);
  const clusterId = report.clusterId.toString(16);
  const result = { file: out, ...report, clusterId, commands: { restore, run } };
  answer(flags, result, () => textOf(out, report, restore, run));
}

function textOf(
  out: string,
  { index, sourceRevision, revision, isAuthOn, held }: NewStandbyReport,
  restore: readonly string[],
  run: string,
): string {
  const about = [
    `${out} has what the source had at revision ${sourceRevision}, entry ${index}.`,
    `The standby begins with revision ${revision}${isAuthOn ? ', and with auth on' : ''}.`,
    ...held.map(what => `Held back: ${printable(what)}`),
  ];
  return `${about.join('\n')}

1. On each member of the standby, with a copy of the file (etcd 3.4: \`ETCDCTL_API=3 etcdctl\` in the place of \`etcdutl\`):

  ${restore.join('\n\n  ')}

2. Start etcd there with these names, URLs and directories, and this, which may come first:

  ${run}
`;
}
