import { type Finding, notice, ok, warning } from '../../base/errors/finding.ts';
import type { Config } from '../../config/options.ts';
import { isWildcard } from '../../config/values.ts';

const CHECK = 'switchover';

/**
 * Checks the options that a switchover needs. Replication does not depend on them, so no finding is
 * an error.
 *
 * @param voters the number of the source's voting members
 */
export function checkSwitchoverOptions(config: Config, voters: number): Finding {
  const { switchoverListenPeerUrls: listen, switchoverAdvertisePeerUrls: advertised } = config;
  const urls = advertised.length > 0 ? advertised : listen;
  const needed = voters + 1;
  if (config.ha) return notice(CHECK, 'SWITCHOVER_PORTS', 'not supported with --ha');
  if (listen.length === 0) {
    const text = `not set up: to allow \`etcd-syncer switchover\`, set --switchover-listen-peer-urls to ${needed} free ports`;
    return notice(CHECK, 'SWITCHOVER_PORTS', text);
  }
  if (new Set(urls).size < needed) {
    const text = `the source has ${voters} voting members, so a switchover needs ${needed} different URLs, not ${new Set(urls).size}`;
    return warning(CHECK, 'SWITCHOVER_PORTS', text);
  }
  if (urls.some(isWildcard)) {
    const text =
      'the source cannot connect to a wildcard address: set --switchover-advertise-peer-urls';
    return warning(CHECK, 'SWITCHOVER_PORTS', text);
  }
  return ok(
    CHECK,
    `during a switchover, the source must reach ${urls.slice(0, needed).join(', ')}`,
  );
}
