import { toSyncerError } from '../../base/errors/errors.ts';
import { type Finding, ok, warning } from '../../base/errors/finding.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import {
  advertiseUrls,
  instanceUrl,
  standbyAdvertiseUrls,
  switchoverAdvertiseUrls,
} from '../../config/own-urls.ts';
import { portOf } from '../../config/virtual-urls.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { detectStage } from './detect.ts';
import { draftAdoption, needsFirstWrite } from './plan.ts';
import { waitingForFirstWrite } from './refusals.ts';

interface AdoptionCheck {
  readonly finding: Finding;
  /** The membership that the destination would get. */
  readonly planned?: StandbyCluster;
}

/** Runs the checks of an adoption. Returns undefined if the destination needs none. */
export async function checkAdoption(
  context: Context & { readonly isStandalone: boolean; readonly signal: AbortSignal },
  peers: PeerClient,
): Promise<AdoptionCheck | undefined> {
  const { isStandalone, signal } = context;
  try {
    const { kind, view } = await detectStage(context, peers.http);
    if (kind === 'standby') return undefined;
    if (kind === 'reserved' || !isStandalone)
      return { finding: ok('standby', 'not a standby yet: `run` checks and adopts it') };
    const plan = await draftAdoption(context, { view, peers, signal });
    const { cluster } = plan.record;
    if (needsFirstWrite(plan)) {
      const { code, message } = waitingForFirstWrite();
      return { finding: warning('standby', code, message), planned: cluster };
    }
    const text = `cluster ${formatId(cluster.clusterId)} is empty and reaches this host: \`run\` will add ${cluster.virtual.length} virtual members, and seed it`;
    return { finding: ok('standby', text), planned: cluster };
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code !== 'ADOPTION_WAITING') throw error;
    return { finding: warning('standby', code, message) };
  }
}

/** Lists the connections and certificate names that replication and a switchover need. */
export function describeNetwork(config: Config, members: readonly Member[]): readonly Finding[] {
  const own = [advertiseUrls, standbyAdvertiseUrls, switchoverAdvertiseUrls].flatMap(urls =>
    urls(config),
  );
  const theirs = [...urlsOf(members, 'peerUrls'), ...urlsOf(members, 'clientUrls')];
  const senders = hostsOf(urlsOf(members, 'peerUrls')).join(', ');
  const secure = hostsOf(own.filter(url => url.startsWith('https:')));
  const files = `--peer-cert-file${config.standbyPeerCertFile ? ' and --standby-peer-cert-file' : ''}`;
  return [
    ok(
      'firewall',
      `allow TCP from both clusters' members${senders && ` (${senders})`} to ${addressesOf(own)}`,
    ),
    ok(
      'firewall',
      `allow TCP from this host to their peer and client ports${theirs.length > 0 ? `: ${addressesOf(theirs)}` : ''}`,
    ),
    ...(config.ha
      ? [
          ok(
            'firewall',
            `allow TCP from the other instances to ${addressesOf([...own, instanceUrl(config)])}`,
          ),
        ]
      : []),
    ok(
      'certificate names',
      secure.length === 0
        ? 'none are needed, because the peer URLs use http'
        : `${files} must name ${secure.join(', ')} and the address that this host connects from, for both server and client authentication`,
    ),
  ];
}

function hostsOf(urls: readonly string[]): string[] {
  return [...new Set(urls.filter(url => URL.canParse(url)).map(url => new URL(url).hostname))];
}

/** Formats URLs as `10.1.0.9:2390-2402,9380`. */
export function addressesOf(urls: readonly string[]): string {
  const at = (host: string): string => {
    const ports = new Set(urls.filter(url => hostsOf([url])[0] === host).map(portOf));
    const sorted = [...ports].sort((a, b) => a - b);
    const lasts = sorted.filter(port => !ports.has(port + 1));
    const ranges = sorted
      .filter(port => !ports.has(port - 1))
      .map((first, i) => (first === lasts[i] ? first : `${first}-${lasts[i]}`));
    return `${host}:${ranges.join()}`;
  };
  return hostsOf(urls).map(at).join(', ');
}
