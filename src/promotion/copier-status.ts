import type { SourceKind } from '../base/model/position.ts';

/** Another etcd-syncer that mirrors a third source into this pair's primary. */
export interface CopierStatus {
  readonly source: SourceKind;
  /** Of its source. With ZooKeeper, it is derived from --source-name. */
  readonly cluster_id: string;
  /** Covers the keys that it writes, if they are limited. */
  readonly prefix?: string | undefined;
  /** True if it writes to the members' own addresses, or runs a release that follows no failover. */
  readonly direct: boolean;
  /** After a promotion: true once it writes to the new primary. */
  readonly arrived?: boolean | undefined;
  /** How many watches it keeps open there. */
  readonly watches?: number | undefined;
}

export type CopierOccasion = 'standby' | 'rehearsal' | 'promotion';

const USE_GATEWAY = 'point its --dest-endpoints at a gateway, and restart it';
const IF_LOST = "If it is lost too, start it at the standby's site with the same options";

export function nameCopier({ source, cluster_id, prefix }: CopierStatus): string {
  const origin = source === 'zookeeper' ? 'ZooKeeper' : `cluster ${cluster_id}`;
  return prefix ? `${origin} into ${prefix}` : origin;
}

/** Names a copier, and says what will happen to it. */
export function describeCopier(copier: CopierStatus, occasion: CopierOccasion): string {
  return `${nameCopier(copier)}: ${outlookOf(copier, occasion)}.`;
}

function outlookOf({ direct, arrived }: CopierStatus, occasion: CopierOccasion): string {
  if (arrived) return 'it writes to the new primary';
  if (direct && occasion === 'promotion')
    return `it does not write through a gateway, so its keys will expire at the new primary: ${USE_GATEWAY}`;
  if (direct)
    return `it does not write through a gateway, so it would not follow a failover: ${USE_GATEWAY}`;
  if (occasion === 'promotion')
    return `it follows its gateway to the new primary, and corrects its keys there. ${IF_LOST}`;
  return occasion === 'rehearsal'
    ? 'it keeps writing to the primary, so its keys at the standby stay as they were. It would follow a real failover'
    : `it follows a failover through its gateway, as long as it is running. ${IF_LOST}`;
}

/** For a copier's own status. */
export function describeDemotion(primary: string): string {
  return `the destination is no longer the primary of its own pair: cluster ${primary} has replaced it`;
}
