import { describeNextStep, type NextStep } from '../../../base/model/next-step.ts';
import { LATE_SWITCHOVER } from '../../../clusters/primary/record.ts';
import { type Assessment, capitalize } from '../../../status/assessment.ts';

/** With an empty data directory, an instance learns the state from the clusters. --force covers a rehearsal that has since ended. */
const RESET = {
  action: 'run',
  args: ['reset', '--force'],
  only_if: 'no other instance has a newer data directory',
  while_stopped: true,
} as const satisfies NextStep;

export const OUTDATED_ACTION = `Start the instance that was active last. ${describeNextStep(RESET)?.slice(0, -1)}`;

/** Suggests no move of clients, since this instance does not know the pair's state. */
export function assessOutdated(reason: string): Assessment {
  const common = { kind: 'outdated', state: 'bad', detail: `${capitalize(reason)}.` } as const;
  if (reason === LATE_SWITCHOVER)
    return {
      ...common,
      text: 'Both clusters accept writes: choose the one to keep',
      action: 'See docs/reference/api.md#confirm-the-primary.',
    };
  return {
    ...common,
    text: 'This instance has missed later operations: leave the clients where they are',
    next_step: { ...RESET, first: 'Start the instance that was active last, if there is another.' },
  };
}

export function assessFencedSource(peerUrls: readonly string[]): Assessment {
  return {
    kind: 'fenced source',
    state: 'bad',
    text: 'The primary has the virtual members of an unfinished switchover, and may not accept writes',
    detail: 'This data directory has no record of that switchover.',
    next_step: {
      action: 'run',
      args: ['release', `--source-peers=${peerUrls.join()}`],
      only_if: 'the instance that began it is lost',
    },
  };
}
