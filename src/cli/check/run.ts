import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { Check, type CheckOptions } from '../../check/check.ts';
import type { Login } from '../../check/logins.ts';
import type { CheckReport } from '../../check/report.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { hasV2Keys, v2KeysSkippedError } from '../../preflight/v2-keys.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { fetchStatus } from '../inspect/status.ts';
import { commandIn, modeOf } from '../modes.ts';
import { checkEachMember } from './each-member.ts';
import type { CheckFlags } from './flags.ts';
import { authenticateAt } from './logins.ts';
import type { CheckResumeFile } from './resume-file.ts';

const LAG_POLL_MS = 1_000;

/** The check options that do not depend on the source or on the running etcd-syncer. */
export type CommonCheckOptions = Omit<
  CheckOptions,
  'source' | 'confirmedIndex' | 'logins' | 'from'
>;

/** The inputs for one comparison with a running source. */
interface SourceCheck {
  readonly config: Config;
  readonly flags: CheckFlags;
  readonly running: RunningSyncer;
  readonly logins: readonly Login[];
  /** The file that records the check's progress, for --resume. */
  readonly resumeFile: CheckResumeFile | undefined;
}

/** Compares each member of the destination with the running source. */
export async function checkSource(
  inputs: SourceCheck,
  common: CommonCheckOptions,
): Promise<CheckReport> {
  const { config, flags } = inputs;
  const compare = (destination: EtcdClient): Promise<CheckReport> =>
    checkAt(inputs, { ...common, destination }, destination === common.destination);
  return await checkEachMember({ config, flags, common, compare });
}

/** @param isCluster false if the destination's client is that of one member, whose keys must be read */
async function checkAt(
  inputs: SourceCheck,
  common: CommonCheckOptions,
  isCluster: boolean,
): Promise<CheckReport> {
  const { config, flags, running, logins, resumeFile } = inputs;
  const probes = {
    isBehind: lagProbe(running, flags.maxLag),
    confirmedIndex: confirmedIndexProbe(running, common.logger),
  };
  if (config.source === 'zookeeper')
    return await commandIn(config, '--source=zookeeper').check(config, { ...common, ...probes });
  const from = await resumeFile?.read();
  using source = await sourceCluster(contextOf(config, common.logger)).connect({ usesHttp2: true });
  const { destination: standby, logger, signal } = common;
  const compareHashes =
    isCluster && flags.yes === true ? modeOf(config).commands['check --yes'] : undefined;
  let differing: string | undefined;
  const onDiffering = (endpoint: string): void => {
    differing = endpoint;
  };
  const options: CheckOptions = {
    ...common,
    ...probes,
    withTotal: true,
    source,
    logins:
      logins.length === 0
        ? undefined
        : { list: logins, source: authenticateAt(source), destination: authenticateAt(standby) },
  };
  const byHashes =
    compareHashes && (() => compareHashes({ source, standby, onDiffering, logger, signal }));
  const run = new Check({ ...options, from, compareHashes: byHashes });
  let report = await runResumably(run, resumeFile, common.logger);
  if (report.total === 0 && differing !== undefined && differing !== standby.endpoint) {
    logger.warn(`reading the keys of the standby's member at ${differing}, whose hash differs`);
    using destination = standby.onNewConnection(differing);
    report = await new Check({ ...options, destination }).run();
  }
  await resumeFile?.remove();
  if ((await hasV2Keys(config, common.logger, new AbortController().signal)) === true) {
    const { code, message } = v2KeysSkippedError();
    common.logger.warn({ code }, message);
  }
  return report;
}

async function runResumably(
  run: Check,
  resumeFile: CheckResumeFile | undefined,
  logger: Logger,
): Promise<CheckReport> {
  await using _ = resumeFile?.autosave(
    () => run.resumePoint,
    ({ code, message }) => logger.warn({ code }, message),
  );
  return await run.run();
}

/**
 * Returns a function that tests whether the running etcd-syncer lags by more than `maxSeconds`. It
 * polls at most once a second, and returns false if no etcd-syncer is running.
 */
function lagProbe(running: RunningSyncer, maxSeconds: number): () => Promise<boolean> {
  let polledMs = Number.NEGATIVE_INFINITY;
  let isBehind = Promise.resolve(false);
  return () => {
    if (maxSeconds === 0) return isBehind;
    if (performance.now() - polledMs > LAG_POLL_MS) {
      polledMs = performance.now();
      isBehind = lagOf(running).then(seconds => seconds > maxSeconds);
    }
    return isBehind;
  };
}

async function lagOf(running: RunningSyncer): Promise<number> {
  try {
    return (await fetchStatus(running)).lag.seconds;
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'STATUS_UNREACHABLE') return 0;
    throw error;
  }
}

/**
 * Returns a function that asks the running etcd-syncer for its confirmed index: the last source
 * entry that the destination has acknowledged. The function takes the source's and the
 * destination's cluster IDs, and returns undefined if that process replicates between other
 * clusters. A failure must not discard the findings so far, so it is logged once and also yields
 * undefined.
 */
export function confirmedIndexProbe(
  running: Pick<RunningSyncer, 'call'>,
  logger: Logger,
): CheckOptions['confirmedIndex'] {
  let hasWarned = false;
  return async (sourceId, destinationId) => {
    try {
      const { source, destination, positions } = await fetchStatus(running);
      const isSameClusters =
        source.cluster_id === sourceId.toString(16) &&
        destination.cluster_id === destinationId.toString(16);
      return isSameClusters ? positions.confirmed : undefined;
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      const { code, message } = error;
      if (!hasWarned)
        logger.warn(
          { code, reason: message },
          'could not get the status of the running etcd-syncer',
        );
      hasWarned = true;
      return undefined;
    }
  };
}
