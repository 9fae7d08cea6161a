import type { Status } from '../../src/server/status/status.ts';

const COMMANDS = ['promote --undo', 'promote --accept-loss', 'failback'] as const;
export type SuggestedCommand = (typeof COMMANDS)[number];

/** Returns the commands in a verdict's advice that can overwrite a cluster. */
export function suggestedCommands(status: Status | undefined): SuggestedCommand[] {
  // For a rehearsal, the two commands send the same request.
  const advice = (status?.verdict?.action ?? '').replaceAll('rehearse --end', 'promote --undo');
  return COMMANDS.filter(command => advice.includes(`\`etcd-syncer ${command}`));
}
