import { SyncerError } from '../base/errors/errors.ts';
import { type PromotionRequest, promoteCommandLine } from './types.ts';

/** @param isStandbyOnly true if the operator's command has options that the request does not hold */
export function kubernetesRefusal(request: PromotionRequest, isStandbyOnly = false): SyncerError {
  const flag = '--skip-compaction=false';
  const { forcesSkipCompaction: _, ...withoutFlag } = request;
  const command = promoteCommandLine(withoutFlag);
  const remedy = isStandbyOnly ? `add ${flag} to this command` : `run \`${command} ${flag}\``;
  const text = `--skip-compaction is unsafe for Kubernetes' data, because API servers would keep lost writes in their caches: ${remedy}`;
  return new SyncerError('CONFIG_INVALID', text);
}
