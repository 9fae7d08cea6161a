import type { Config } from '../../config/options.ts';
import type { CheckOptions } from '../../verify/check.ts';
import type { CheckReport } from '../../verify/report.ts';
import { EnsembleCheck } from '../../verify/zookeeper/ensemble-check.ts';
import { nameEnsemble } from '../../zookeeper/open-zookeeper.ts';
import { scopeOf } from '../../zookeeper/scope.ts';
import { openEnsembleAccess } from './ensemble-access.ts';

const LOG_EVERY_MS = 10_000;

/** Compares the destination with a ZooKeeper ensemble. Errors: those of EnsembleCheck and openEnsembleAccess. */
export async function checkWithEnsemble(
  config: Config,
  options: Omit<CheckOptions, 'source'>,
): Promise<CheckReport> {
  const { logger, signal } = options;
  const { clusterId } = await nameEnsemble(config, process.env, logger);
  using access = await openEnsembleAccess(config, logger, signal);
  const check = new EnsembleCheck({
    ...options,
    clusterId,
    scope: scopeOf(config),
    connect: access.connect,
  });
  const lines = setInterval(() => {
    const { done, seconds } = check.progress;
    logger.info({ done, seconds: Math.round(seconds) }, 'checking');
  }, LOG_EVERY_MS);
  try {
    return await check.run();
  } finally {
    clearInterval(lines);
  }
}
