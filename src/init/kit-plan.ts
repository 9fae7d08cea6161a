import { dirname, join, parse } from 'node:path';
import type { LoadedConfig, OptionPrefix } from '../config/load.ts';
import type { OptionName } from '../config/options.ts';
import { PACKAGED_CONFIG } from '../config/systemd.ts';
import type { Choice } from './facts.ts';
import type { Settings } from './request.ts';

/* Decides what the emergency kit's configuration files say. Pure. */

export const KIT_CONFIG = 'config.yaml';

const CLUSTERS: readonly OptionName[] = [
  'name',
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

/**
 * The fence commands and --leases-in-background are missing, because they need the service's host. So
 * is --skip-compaction, which applies without the service only as a flag.
 */
const PROMOTION: readonly OptionName[] = [
  'leaseGrace',
  'leaseGracePrefix',
  'leaseLimit',
  'keepWatches',
  'bumpRevision',
  'bumpLimit',
];

/** The options for each cluster's peer ports. */
export const PEER_OPTIONS = {
  source: {
    urls: 'sourcePeers',
    ca: 'peerTrustedCaFile',
    cert: 'peerCertFile',
    key: 'peerKeyFile',
  },
  dest: {
    urls: 'standbyPeers',
    ca: 'standbyPeerTrustedCaFile',
    cert: 'standbyPeerCertFile',
    key: 'standbyPeerKeyFile',
  },
} as const satisfies Record<OptionPrefix, Record<string, OptionName>>;

/** For etcd-syncer.yaml, this is etcd-syncer.emergency-kit. */
export function kitFolderOf(out: string): string {
  const name = out === PACKAGED_CONFIG ? 'emergency-kit' : `${parse(out).name}.emergency-kit`;
  return join(dirname(out), name);
}

/** @param access the names of the kit's files and, in replica mode, the clusters' peer URLs */
export function kitChoices(service: LoadedConfig, access: Settings): Choice[] {
  const purpose = `Fails over without etcd-syncer's host, to whichever of these clusters is the standby. \`etcd-syncer status --config=${KIT_CONFIG}\` tests that, and says what to run.`;
  return [
    { reason: purpose, settings: pick(service, CLUSTERS) },
    { reason: 'How this host reaches them, with the files in this folder.', settings: access },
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
