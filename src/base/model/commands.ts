const READS = 'changes neither cluster';

/**
 * Every command of the CLI. One that depends on the pair's state lists its forms, each of which needs
 * a cell in every row of the state tables. Any other says why it does not.
 */
export const COMMAND_FORMS = {
  run: ['run'],
  promote: [
    'promote',
    'promote --accept-loss',
    'promote --undo',
    'promote --confirm-primary',
    'promote --accept-loss --standby-only',
    'promote --accept-loss --standby-only --accept-incomplete',
  ],
  rehearse: ['rehearse', 'rehearse --confirm-cleanup'],
  switchover: ['switchover', 'switchover --abort', 'switchover --force'],
  failback: ['failback', 'failback --abort'],
  adopt: ['adopt'],
  bootstrap: ['bootstrap --from-source'],
  resync: ['resync'],
  lift: ['lift'],
  check: ['check --repair'],
  auth: ['auth settle'],
  leave: ['leave', 'leave --release-standby'],
  reset: ['reset'],
  release: ['release'],
  undo: ['undo'],
  probe: 'writes only its own key, at the primary',
  init: 'sets up a new pair',
  preflight: READS,
  config: READS,
  gateway: READS,
  status: READS,
  fence: READS,
  explain: READS,
  history: READS,
  restore: READS,
  snapshot: READS,
  log: READS,
  'log-level': READS,
  completion: READS,
  version: READS,
} as const;

export type CommandName = keyof typeof COMMAND_FORMS;
export type CommandForm = Exclude<(typeof COMMAND_FORMS)[CommandName], string>[number];

export const FAIL_OVER = 'promote --accept-loss';
export const STANDBY_ONLY = 'promote --accept-loss --standby-only';
export const STANDBY_AS_IT_IS = 'promote --accept-loss --standby-only --accept-incomplete';

export function promotionForm(flags: {
  readonly acceptLoss: boolean;
  readonly rehearsal?: boolean | undefined;
}): CommandForm {
  if (flags.rehearsal) return 'rehearse';
  return flags.acceptLoss ? FAIL_OVER : 'promote';
}

/** Keeps the operator's --cluster-id in the command that a refusal of --standby-only suggests. */
export function keepingClusterId(id: bigint | undefined): Readonly<Record<string, string>> {
  return id ? { [STANDBY_AS_IT_IS]: `${STANDBY_AS_IT_IS} --cluster-id=${id.toString(16)}` } : {};
}
