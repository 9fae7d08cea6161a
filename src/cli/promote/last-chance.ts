import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { Status } from '../../server/status/status.ts';
import { modeOf } from '../modes.ts';
import { confirm, type Terminal } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import type { PromotionMethod } from './fence.ts';
import { unsafePlanLines } from './report.ts';

/*
 * Gives an operator at a terminal a last chance to stop a promotion that costs more than it must: a
 * failover from a primary that is serving, or a planned one after which gateways hold their clients.
 */

const WAIT_SECONDS = 10;
/** A failover from a lost primary waits this long for it. */
const PROBE_MS = 1_000;

export interface WaitOptions {
  readonly mode: Config['mode'];
  readonly isReversed?: boolean | undefined;
  readonly isPrimaryServing: () => boolean | Promise<boolean>;
  readonly signal: AbortSignal;
  readonly terminal?: Terminal;
}

/** It does not prompt, because a script may have a terminal too. Rejects if the signal is aborted. */
export async function waitIfServing(
  method: Pick<PromotionMethod, 'assess'>,
  request: PromotionRequest,
  flags: { readonly yes?: boolean; readonly json?: boolean },
  { mode, isReversed, isPrimaryServing, signal, terminal }: WaitOptions,
): Promise<void> {
  const output = terminal?.output ?? process.stdout;
  if (!output.isTTY || flags.json || flags.yes || request.dryRun || !request.acceptLoss) return;
  if (!(await isPrimaryServing())) return;
  const plan = await method.assess({ ...request, dryRun: true, check: false });
  // There is nothing to stop in a refusal, or in a promotion that has been recorded.
  if (!plan.ready || plan.promoted_at !== undefined) return;
  print(output, [
    'The primary is serving. A failover loses the writes that it accepts from now on.',
    `To lose nothing, press Ctrl-C, and ${modeOf({ mode }).promotion.losslessAlternative(isReversed ? 'source' : 'destination')}.`,
    `The failover begins in ${WAIT_SECONDS} s. --yes skips this wait.`,
  ]);
  await pause(1_000 * WAIT_SECONDS, signal);
  signal.throwIfAborted();
}

export function showsServingPrimary({ overview }: Status): boolean {
  return overview?.primary.cluster === 'source' && overview.primary.state !== 'bad';
}

/** For a promotion without a service. Only a cluster with a quorum answers this read. */
export async function probePrimary(context: Context): Promise<boolean> {
  const { config, logger } = context;
  if (config.sourceEndpoints.length === 0) return false;
  const { sourceCluster } = await import('../../clusters/cluster.ts');
  const { readHeader } = await import('../../etcd/client/header.ts');
  try {
    using client = await sourceCluster(context).connect({ deadlineMs: PROBE_MS });
    await readHeader(client, utf8ToByteString(config.checkpointPrefix));
    return true;
  } catch (error) {
    logger.debug({ reason: errorText(error) }, 'the primary is not serving');
    return false;
  }
}

/** False if the service's status rules out the question, which saves stopped clients a dry run. */
export function mayCloseRecord({ mode, destination, restarts = [] }: Status): boolean {
  const hasLocks = restarts.some(({ kind }) => kind === 'locks');
  return (
    !modeFacts({ mode }).sharesRevisions && (hasLocks || destination.revision_state !== 'high')
  );
}

/**
 * Asks before a planned promotion makes gateways hold their clients, since there is still time to
 * avoid that. Released scripts pass no --yes, so anything that suggests a script goes ahead.
 * Throws INTERRUPTED if the operator declines.
 */
export async function confirmPlanned(
  method: Pick<PromotionMethod, 'assess'>,
  request: PromotionRequest,
  flags: { readonly yes?: boolean; readonly json?: boolean },
  terminal: Terminal = { input: process.stdin, output: process.stdout },
): Promise<void> {
  const isAttended = terminal.input.isTTY && terminal.output.isTTY && !flags.json;
  if (!isAttended || flags.yes || request.dryRun || request.acceptLoss) return;
  const plan = await method.assess({ ...request, dryRun: true, check: false });
  if (!plan.warnings.some(({ kind }) => kind === 'record-would-close')) return;
  print(terminal.output, unsafePlanLines(plan));
  await confirm('Promote anyway?', flags, terminal);
}
