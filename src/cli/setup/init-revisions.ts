import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Context } from '../../config/context.ts';
import { needsHighRevision } from '../../init/applications.ts';
import type { Facts } from '../../init/facts.ts';
import { peerUrlsOf } from '../../init/plan.ts';
import { liftCommandsOf } from '../maintain/lift.ts';
import { commandInAnyMode } from '../modes.ts';

/**
 * Returns the step that gives a mirror safe revisions. Only a restore can do that, which costs nothing
 * while the standby is empty.
 */
export async function revisionSteps(
  context: Context,
  { source, dest }: Facts,
  out: string,
): Promise<string[]> {
  const canRestore = dest.contents?.hasKeys === false && peerUrlsOf(dest).length > 0;
  if (!(canRestore && source.contents && needsHighRevision(source.contents)))
    return [
      "If clients remember revisions, as watchers do, raise the standby's:",
      `  etcd-syncer lift --config=${shellQuote(out)}`,
    ];
  const revisions = { source: source.contents.revision, destination: dest.contents.revision };
  const { save, restore } = liftCommandsOf(await commandInAnyMode('lift')(context, revisions));
  if (save.length === 0) return [];
  return [
    "Raise the standby's revision now, while it is empty. Otherwise, clients that remember the primary's revisions may mistake old data for new after a failover.",
    'Save the standby:',
    ...indented(save),
    "Stop its members, and move their data directories aside. Copy the file to each member, and restore it there. Change --data-dir if the member's directory is elsewhere:",
    ...indented(restore),
    'Start its members again.',
  ];
}

function indented(commands: readonly string[]): string[] {
  return commands.flatMap(command => `  ${command}`.split('\n'));
}
