import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { withTask } from '../../base/tasks.ts';
import { restoreOwnership } from '../../base/util/files.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { printable } from '../../base/util/printable.ts';
import { contextOf } from '../../config/context.ts';
import type { LoadedConfig } from '../../config/load.ts';
import { requireEndpoints } from '../../config/required.ts';
import { abortFailback } from '../../mirror/failback/abort.ts';
import { findEarlierSave } from '../../mirror/failback/earlier-save.ts';
import {
  type MirrorFailbackPlan,
  planFailback,
  prepareOldSource,
} from '../../mirror/failback/failback.ts';
import { type Pair, withPair } from '../../mirror/failback/pair.ts';
import { completeConfig } from '../options/load-config.ts';
import { sourceOf } from '../sources.ts';
import { interruptSignal, printResult, stderrLogger } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { runnable } from '../terminal/runnable.ts';
import { FAILBACK_CONTINUES } from './follow.ts';
import { followReversal, type ReadService } from './mirror-follow.ts';
import {
  LAST_STEPS,
  type MirrorFailbackResult,
  mirrorAbortText,
  mirrorEndText,
  mirrorPlanText,
} from './report.ts';
import { clusterName } from '../terminal/cluster-names.ts';

export interface FailbackFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly abort?: boolean;
  readonly commonRevision?: number;
  readonly json?: boolean;
}

/** Runs `failback` in mirror mode, in this process. Returns false if there are blockers. */
export async function failBackMirror(
  loaded: LoadedConfig,
  flags: FailbackFlags,
  readService: ReadService,
): Promise<boolean> {
  if (loaded.config.source === 'zookeeper')
    throw new SyncerError('FAILBACK_REFUSED', 'nothing can be replicated back to ZooKeeper');
  requireEndpoints('source', loaded.config);
  requireEndpoints('dest', loaded.config);
  limitHeapGrowth();
  const config = await completeConfig(loaded.config);
  const context = contextOf(config, stderrLogger(config));
  if (flags.abort === true) {
    const oldSource = (await abortFailback(context)).toString(16);
    printResult(flags, { outcome: 'rolled-back' }, () => mirrorAbortText(oldSource));
    return true;
  }
  const result = await withPair(context, pair =>
    carryOut(pair, { ...loaded, config }, flags, readService),
  );
  printResult(flags, result, () => (result.outcome === 'prepared' ? mirrorEndText(result) : ''));
  return result.outcome !== 'not-ready';
}

async function carryOut(
  pair: Pair,
  loaded: LoadedConfig,
  flags: FailbackFlags,
  readService: ReadService,
): Promise<MirrorFailbackResult> {
  const { preflight, verifyHistory } = sourceOf(loaded.config);
  const signal = interruptSignal('the command was interrupted: repeat it to continue the failback');
  const { commonRevision } = flags;
  const service = await readService();
  const plan = await withTask('planning the failback', () =>
    planFailback(pair, { preflight, verifyHistory, commonRevision, signal }),
  );
  signal.throwIfAborted();
  const output = flags.json === true ? process.stderr : process.stdout;
  output.write(runnable(mirrorPlanText(plan, service?.old_source, flags)));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun === true) return { outcome: 'ready', plan };
  if (!plan.already_prepared)
    await confirm(`Overwrite cluster ${clusterName(plan.old_source.cluster_id)}?`, flags);
  const prepared = await prepare(pair, plan, loaded, signal);
  // If this command is interrupted, the next one may run on another host.
  if (prepared.saved)
    process.stderr.write(`The old primary's data is in ${printable(prepared.saved.folder)}\n`);
  const obstacle = await followReversal(pair, readService, signal).catch((error: unknown) => {
    throw signal.aborted ? new SyncerError('INTERRUPTED', FAILBACK_CONTINUES) : error;
  });
  if (obstacle === undefined) return { ...prepared, reversed: true, next_steps: LAST_STEPS };
  process.stderr.write(
    `The old primary is not being overwritten yet, because ${printable(obstacle)}.\n`,
  );
  const start =
    'Start etcd-syncer with its usual options. If it is running, it continues by itself.';
  return { ...prepared, reversed: false, next_steps: [start, ...LAST_STEPS] };
}

async function prepare(
  pair: Pair,
  plan: MirrorFailbackPlan,
  loaded: LoadedConfig,
  signal: AbortSignal,
): Promise<MirrorFailbackResult> {
  const { dataDir } = loaded.config;
  try {
    // An earlier save is only reported, so a failure to read it does not stop the failback.
    const save = plan.already_prepared
      ? await findEarlierSave(dataDir, plan).then(
          saved => ({ saved }),
          (error: unknown) => ({ save_error: errorText(error) }),
        )
      : { saved: await prepareOldSource(pair, plan, signal) };
    return { outcome: 'prepared', plan, ...save };
  } finally {
    await restoreOwnership(dataDir.path);
  }
}
