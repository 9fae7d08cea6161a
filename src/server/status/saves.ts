import { shellQuote } from '../../base/util/shell-quote.ts';
import type { SaveStatus } from '../../contract/status/save-status.ts';

/* What the status says about the service's saves. Pure. */

/** The command, in backticks. In a status, `undo` already has the service's flags. */
export function undoCommand({ undo }: SaveStatus): string {
  return `\`etcd-syncer ${undo.args.map(quoteValue).join(' ')}\``;
}

/** One text for each kept save, and one for the latest catch-up. */
export function describeSaves(saves: readonly SaveStatus[] = []): readonly string[] {
  const kept = saves.filter(({ kind }) => kind === 'overwrite');
  const catchUp = saves.find(({ kind }) => kind === 'catch-up');
  return [
    ...kept.map(
      save =>
        `${undoCommand(save)} shows what the standby had before it was overwritten (${save.reason}). The folder stays until you delete it.`,
    ),
    ...(catchUp ? [`${undoCommand(catchUp)} shows what the last catch-up replaced.`] : []),
  ];
}

function quoteValue(argument: string): string {
  return argument.replace(/(?<==).*/s, shellQuote);
}
