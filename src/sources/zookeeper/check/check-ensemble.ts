import { contextOf } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import type { CheckOptions } from '../../../mirror/check/check.ts';
import type { CheckReport } from '../../../mirror/check/report.ts';
import { nameEnsemble } from '../open-zookeeper.ts';
import { scopeOf } from '../scope.ts';
import { openEnsembleAccess } from './ensemble-access.ts';
import { EnsembleCheck } from './ensemble-check.ts';

const LOG_EVERY_MS = 10_000;

/** Compares the destination with a ZooKeeper ensemble. Errors: those of EnsembleCheck and openEnsembleAccess. */
export async function checkWithEnsemble(
  config: Config,
  options: Omit<CheckOptions, 'source'>,
): Promise<CheckReport> {
  const { logger, signal } = options;
  const { clusterId } = await nameEnsemble(contextOf(config, logger));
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
