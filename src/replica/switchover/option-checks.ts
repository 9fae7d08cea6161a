import { type Finding, ok, warning } from '../../base/errors/finding.ts';
import type { Config } from '../../config/options.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';

const CHECK = 'switchover';

/**
 * Checks the options that a switchover needs. Replication does not depend on them, so no finding is
 * an error.
 *
 * @param voters the number of the source's voting members
 * @param flagPrefix see `virtualFlagPrefix`
 */
export function checkSwitchoverOptions(
  config: Config,
  voters: number,
  flagPrefix = '--switchover',
): Finding {
  const urls = switchoverAdvertiseUrls(config);
  const needed = voters + 1;
  // Under --ha, only `switchover --dry-run` sees the URLs of all instances.
  if (!config.ha && new Set(urls).size < needed) {
    const text = `the primary has ${voters} voting members, so a switchover needs ${needed} different URLs, not ${new Set(urls).size}`;
    return warning(CHECK, 'SWITCHOVER_PORTS', text);
  }
  if (urls.some(isWildcard)) {
    const text = `the primary cannot connect to a wildcard address: set ${flagPrefix}-advertise-peer-urls`;
    return warning(CHECK, 'SWITCHOVER_PORTS', text);
  }
  return ok(
    CHECK,
    `during a switchover, the primary must reach ${urls.slice(0, needed).join(', ')}`,
  );
}
