import type { CheckName } from '../base/errors/check-name.ts';
import { type Finding, failed, ok, skipped } from '../base/errors/finding.ts';
import { type PathProbe, probePaths } from '../base/net/black-hole.ts';
import type { SourcePreflightOptions } from './options.ts';

/**
 * Checks the paths to these servers for an MTU black hole. Unreachable servers are left to other
 * checks. `run` skips this, and probes the paths whenever replication is failing.
 */
export async function checkPacketSize(
  check: CheckName,
  probes: readonly PathProbe[],
  { isStandalone, signal }: SourcePreflightOptions,
): Promise<readonly Finding[]> {
  if (!isStandalone) return [];
  const { clear, error } = await probePaths(probes, signal);
  if (error !== undefined) return [failed(check, error.code, error.message)];
  if (probes.length === 0) return [];
  if (clear === 0) return [skipped(check, 'no server echoes the HTTP request that tests it')];
  return [ok(check, `large messages get through (addresses tested: ${clear})`)];
}
