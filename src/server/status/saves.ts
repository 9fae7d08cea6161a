import { shellQuote } from '../../base/util/shell-quote.ts';
import type { SaveStatus } from '../../status/save-status.ts';
import { AUTH_FILE } from '../../storage/saves/summary.ts';
import { listNames } from '../restarts/restarts.ts';

/* What the status says about the service's saves. Pure. */

const PUT_AUTH_BACK = '"Put users and roles back" in docs/4-recover/undo.md';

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
        `${undoCommand(save)} shows what the standby had before it was overwritten (${save.reason}). The folder stays until you delete it.${describeAuth(save)}`,
    ),
    ...(catchUp
      ? [`${undoCommand(catchUp)} shows what the last catch-up replaced.${describeAuth(catchUp)}`]
      : []),
  ];
}

/** Returns a further sentence, or nothing. */
function describeAuth({ replaced_auth: auth }: SaveStatus): string {
  if (auth === undefined) return '';
  const named = [
    auth.users.length > 0 && `the users ${listNames(auth.users)}`,
    auth.roles.length > 0 && `the roles ${listNames(auth.roles)}`,
  ].filter(text => text !== false);
  return ` Its ${AUTH_FILE} has ${named.join(' and ')}: see ${PUT_AUTH_BACK}.`;
}

function quoteValue(argument: string): string {
  return argument.replace(/(?<==).*/s, shellQuote);
}
