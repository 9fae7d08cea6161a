import { configurationIn } from '../../../archive/service/verdict.ts';
import type { Configuration } from '../../../base/model/configuration.ts';
import { isArchiveOnly } from '../../../config/configuration.ts';
import type { Config } from '../../../config/options.ts';
import type { GatewayStatus } from '../../../gateway/status.ts';
import type { ArchiveStatus } from '../../../history/archive/status.ts';
import { assessArchive } from '../../../server/status/archive.ts';
import type { ArchiveServiceStatus } from '../../../server/status/archive-service.ts';
import { configurationIn as pairConfigurationIn } from '../../../server/status/figures.ts';
import { summaryOf } from '../../../server/status/overview/summary.ts';
import { situationOf } from '../../../server/status/situation.ts';
import type { AssessedStatus } from '../../../server/status/status.ts';
import type { Verdict } from '../../../status/assessment.ts';
import type { Silence } from '../silence.ts';

/* What `status --all --json` prints. Its field names are a public interface. Pure. */

export interface Report {
  /** The worst of the rows. It is at least a warning while something is unchecked. */
  readonly verdict: Pick<Verdict, 'state'>;
  readonly configurations: readonly Row[];
  /** A sentence about each thing that has no row. */
  readonly unchecked: readonly string[];
}

export interface Row extends Health {
  /** Absent for an installation without a name. */
  readonly name?: string | undefined;
  /** The flag that selects it, quoted for a shell. */
  readonly selector: string;
}

/** A section that does not apply is absent, and so is a figure that is unknown. */
export interface Health {
  readonly service: 'running' | Silence['service'];
  readonly verdict: Omit<Verdict, 'side' | 'next_step'>;
  readonly primary?: string | undefined;
  readonly standby?: {
    /** How many seconds of the primary's writes it may lack. */
    readonly age_seconds?: number | undefined;
    /** The standby has become the primary, and none has replaced it. */
    readonly promoted?: true;
    /** Another instance replicates, so this one does not know the age. */
    readonly passive?: true;
    readonly can_fail_over: 'yes' | 'no' | 'unknown';
  };
  readonly archive?: {
    /** How many seconds of writes a restore would lose. */
    readonly age_seconds?: number | undefined;
    /** `unproven` if there is something to restore, but its proof or its key is not confirmed. */
    readonly can_restore: 'yes' | 'unproven' | 'no' | 'unknown';
  };
}

export function reportOf(rows: readonly Row[], unchecked: readonly string[]): Report {
  const has = (state: Verdict['state']): boolean => rows.some(row => row.verdict.state === state);
  const state = has('bad') ? 'bad' : has('warning') || unchecked.length > 0 ? 'warning' : 'good';
  return { verdict: { state }, configurations: rows, unchecked };
}

export function gatewayHealth(status: GatewayStatus): Health {
  const { verdict, gateway } = status;
  const [member] = gateway.serving ? gateway.clusters[gateway.serving].members : [];
  const action = 'For the details, run `etcd-syncer status --gateway`.';
  return {
    service: 'running',
    verdict: { ...verdict, detail: '', ...(verdict.state !== 'good' && { action }) },
    primary: member && withoutScheme(member.url),
  };
}

function withoutScheme(url: string): string {
  return url.replace(/^\w+:\/\//, '');
}

/** @param config undefined if the options cannot be read */
export function healthOf(
  status: AssessedStatus | ArchiveServiceStatus,
  config: Config | undefined,
  nowMs: number,
): Health {
  const { side: _, next_step: __, ...verdict } = status.verdict;
  if (status.mode === 'archive') {
    const endpoint = config?.sourceEndpoints[0];
    return {
      service: 'running',
      verdict,
      primary: endpoint ? withoutScheme(endpoint) : status.source.cluster_id,
      archive: archiveOf(status.archive, configurationIn(status), nowMs),
    };
  }
  const { overview, archive } = status;
  const { cluster } = overview.primary;
  // Only the summary's advice covers an outage, and only the whole verdict has the unmet conditions.
  const { action } = summaryOf(status).verdict;
  return {
    service: 'running',
    verdict: { ...verdict, ...(action && { action }) },
    primary: cluster && overview[cluster].name,
    standby: {
      age_seconds: overview.standby_data.age_seconds,
      ...(situationOf(status) === 'promoted' && { promoted: true }),
      ...(status.phase === 'passive' && { passive: true }),
      can_fail_over: overview.failover.answer,
    },
    ...(archive && { archive: archiveOf(archive, pairConfigurationIn(status), nowMs) }),
  };
}

function archiveOf(
  archive: ArchiveStatus,
  configuration: Configuration,
  nowMs: number,
): NonNullable<Health['archive']> {
  const { state, periods, loss_seconds } = archive;
  if (state === 'passive' || periods === undefined) return { can_restore: 'unknown' };
  if (loss_seconds === undefined) return { can_restore: 'no' };
  const findings = assessArchive(archive, configuration, nowMs);
  const isProven = findings.every(({ subject }) => subject === 'shipping');
  return { age_seconds: loss_seconds, can_restore: isProven ? 'yes' : 'unproven' };
}

/**
 * For a configuration that gives no status. Its roles may have changed since it last ran, and a kit or
 * the archive may still work, so nothing is known.
 *
 * @param config undefined if the options cannot be read
 */
export function unknownHealth(
  { service, ...verdict }: Silence & Pick<Verdict, 'text'>,
  config: Config | undefined,
): Health {
  return {
    service,
    verdict: { state: 'bad', ...verdict },
    ...(!(config && isArchiveOnly(config)) && { standby: { can_fail_over: 'unknown' } }),
    ...((!config || config.archive !== undefined) && { archive: { can_restore: 'unknown' } }),
  };
}
