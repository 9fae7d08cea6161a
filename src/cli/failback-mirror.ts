import { resolve } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { restoreOwnership } from '../base/util/files.ts';
import { contextOf } from '../config/context.ts';
import type { LoadedConfig } from '../config/load.ts';
import { requireEndpoints } from '../config/required.ts';
import {
  type MirrorFailbackPlan,
  planFailback,
  prepareOldSource,
} from '../mirror/failback/failback.ts';
import { type Pair, withPair } from '../mirror/failback/pair.ts';
import { type ReverseFiles, writeReverseFiles } from '../mirror/failback/reverse-files.ts';
import type { SavedData } from '../server/status/switchover-status.ts';
import { interruptSignal, printResult, stderrLogger } from './command-io.ts';
import { confirm } from './confirm.ts';
import { nextSteps } from './failback-next-steps.ts';
import { mirrorEndText, mirrorPlanText } from './failback-report.ts';
import { completeConfig } from './load-config.ts';
import { sourceOf } from './sources.ts';

export interface FailbackFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly abort?: boolean;
  readonly commonRevision?: number;
  readonly json?: boolean;
}

/** The output of --json. */
export interface MirrorFailbackResult {
  readonly outcome: 'ready' | 'not-ready' | 'prepared';
  readonly plan: MirrorFailbackPlan;
  readonly saved?: SavedData | undefined;
  readonly files?: ReverseFiles | undefined;
  readonly next_steps?: readonly string[];
}

/** Runs `failback` in mirror mode, in this process. Returns false if there are blockers. */
export async function failBackMirror(loaded: LoadedConfig, flags: FailbackFlags): Promise<boolean> {
  if (loaded.config.source === 'zookeeper')
    throw new SyncerError('FAILBACK_REFUSED', 'nothing can be replicated back to ZooKeeper');
  if (flags.abort === true) {
    const text =
      '--abort applies to replica mode only: in mirror mode, the old source keeps its data until etcd-syncer starts in the reverse direction';
    throw new SyncerError('FAILBACK_REFUSED', text);
  }
  requireEndpoints('source', loaded.config);
  requireEndpoints('dest', loaded.config);
  const config = await completeConfig(loaded.config);
  const result = await withPair(contextOf(config, stderrLogger(config)), pair =>
    carryOut(pair, { ...loaded, config }, flags),
  );
  const { outcome, plan, saved, next_steps: steps } = result;
  printResult(flags, result, () => (steps ? mirrorEndText(plan, saved, steps) : ''));
  return outcome !== 'not-ready';
}

async function carryOut(
  pair: Pair,
  loaded: LoadedConfig,
  flags: FailbackFlags,
): Promise<MirrorFailbackResult> {
  const { dataDir } = loaded.config;
  const { preflight } = sourceOf(loaded.config);
  const signal = interruptSignal('the failback was interrupted: repeat the command');
  const plan = await planFailback(pair, {
    preflight,
    commonRevision: flags.commonRevision,
    signal,
  });
  signal.throwIfAborted();
  (flags.json === true ? process.stderr : process.stdout).write(mirrorPlanText(plan));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun === true) return { outcome: 'ready', plan };
  if (!plan.already_prepared)
    await confirm(`Overwrite cluster ${plan.old_source.cluster_id}?`, flags);
  try {
    const saved = plan.already_prepared ? undefined : await prepareOldSource(pair, plan, signal);
    const folder = resolve(dataDir.path, `config-from-${plan.promoted.cluster_id}`);
    const files = pair.hasReverseOptions ? undefined : await writeReverseFiles(loaded, folder);
    const steps = nextSteps(loaded, files, process.env);
    return { outcome: 'prepared', plan, saved, files, next_steps: steps };
  } finally {
    await restoreOwnership(dataDir.path);
  }
}
