import { dirname, join, parse } from 'node:path';
import type { LoadedConfig } from '../config/load.ts';
import type { OptionName } from '../config/options.ts';
import { PACKAGED_CONFIG } from '../config/systemd.ts';
import type { Choice } from './facts.ts';
import type { Settings } from './request.ts';

/* Decides what the emergency kit's configuration files say. Pure. */

export const KIT_CONFIG = 'config.yaml';
/** In replica mode, only the lost data directory knew which cluster is the standby. */
export const REVERSED_KIT_CONFIG = 'reversed.yaml';

const CLUSTERS: readonly OptionName[] = [
  'source',
  'mode',
  'sourceName',
  'sourceEndpoints',
  'sourceClientEndpoints',
  'destEndpoints',
  'checkpointPrefix',
  'prefix',
  'excludePrefix',
  'destPrefix',
  'noDestPrefix',
  'auth',
  'destKeepUsers',
  'leaseTtlFloor',
  'maxTxnOps',
  'maxRequestBytes',
  'peerCertAllowedCn',
  'peerCertAllowedHostname',
  'sourceUser',
  'destUser',
];

/** The fence commands and --leases-in-background are missing, because they need the service's host. */
const PROMOTION: readonly OptionName[] = [
  'leaseGrace',
  'leaseGracePrefix',
  'leaseLimit',
  'skipCompaction',
  'keepWatches',
  'bumpRevision',
  'bumpLimit',
];

/** A replica's logins are the same at both clusters, so they stay in place. */
const COUNTERPARTS: readonly (readonly [OptionName, OptionName])[] = [
  ['sourceEndpoints', 'destEndpoints'],
  ['sourceCacert', 'destCacert'],
  ['sourceCert', 'destCert'],
  ['sourceKey', 'destKey'],
];

/** For etcd-syncer.yaml, this is etcd-syncer.emergency-kit. */
export function kitFolderOf(out: string): string {
  const name = out === PACKAGED_CONFIG ? 'emergency-kit' : `${parse(out).name}.emergency-kit`;
  return join(dirname(out), name);
}

/**
 * @param credentials the names of the kit's copies of the service's files
 * @param peers in replica mode, the settings for the peer ports of the cluster to promote
 */
export function kitChoices(
  service: LoadedConfig,
  credentials: Settings,
  peers: Settings,
  isReversed: boolean,
): Choice[] {
  const orient = (settings: Settings): Settings => (isReversed ? swap(settings) : settings);
  const clusters = orient(pick(service, CLUSTERS));
  const when = isReversed ? ', while a failback or switchover has made that the standby' : '';
  const file = isReversed ? REVERSED_KIT_CONFIG : KIT_CONFIG;
  return [
    {
      reason: `Promotes ${[clusters.destEndpoints].flat().join(', ')} without etcd-syncer's host${when}: \`etcd-syncer promote --accept-loss --standby-only --config=${file}\`. To test it, run \`etcd-syncer preflight --standby-only --config=${file}\`.`,
      settings: clusters,
    },
    { reason: 'The files in this folder.', settings: orient(credentials) },
    { reason: "The standby's peer ports.", settings: peers },
    { reason: "As in the service's file.", settings: pick(service, PROMOTION) },
  ].filter(({ settings }) => Object.keys(settings).length > 0);
}

function pick({ settings }: LoadedConfig, names: readonly OptionName[]): Settings {
  const chosen = settings.filter(
    ({ name, origin }) => origin !== 'default' && names.includes(name),
  );
  return Object.fromEntries(
    chosen.map(({ name, option, given, value }) => [
      name,
      option.kind === 'text' ? given : value,
    ]) as [OptionName, Settings[OptionName]][],
  );
}

function swap(settings: Settings): Settings {
  const counterpartOf = (name: string): string =>
    COUNTERPARTS.find(pair => pair.some(each => each === name))?.find(each => each !== name) ??
    name;
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [counterpartOf(name), value]),
  );
}
