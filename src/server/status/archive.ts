import { actionOf, isErrorCode } from '../../base/errors/error-codes.ts';
import type { Metrics } from '../../base/metrics.ts';
import type { Configuration } from '../../base/model/configuration.ts';
import type { NextStep } from '../../base/model/next-step.ts';
import { formatCount, formatCountOf, formatSeconds, formatTime } from '../../base/util/units.ts';
import type { ArchiveProblem, ArchiveStatus } from '../../history/archive/status.ts';
import type { Answer } from './overview/types.ts';

/* Assesses and describes an archive's status, for a service with or without a standby. Pure. */

/** Beyond the interval, this allows for an upload and its retries. */
export const STALE_SECONDS = 30;
/** A proof is due daily, and may need a few attempts. */
const UNPROVEN_MS = 36 * 3_600_000;
const SUBJECTS = ['shipping', 'proof', 'key'] as const;
const WAIT: NextStep = { action: 'wait', text: 'Leave etcd-syncer running.' };

export interface ArchiveFinding {
  readonly subject: (typeof SUBJECTS)[number];
  /** `pending` is for evidence that the service is still collecting. */
  readonly state: 'bad' | 'warning' | 'pending';
  /** A clause that can follow "but". */
  readonly evidence: string;
  readonly code?: string;
  readonly next_step: NextStep;
}

/** Returns what keeps the archive from being good, worst first. */
export function assessArchive(
  archive: ArchiveStatus,
  configuration: Configuration,
  nowMs: number,
): ArchiveFinding[] {
  if (archive.state === 'passive') return [];
  const shipping = assessShipping(archive, configuration);
  const isEmpty = archive.loss_seconds === undefined;
  if (isEmpty && archive.proof_problem === undefined) return shipping;
  const findings = [
    ...shipping,
    ...assessProof(archive, configuration, nowMs),
    ...assessHidden(archive),
    ...assessKey(archive),
  ];
  return findings.sort((a, b) => Number(b.state === 'bad') - Number(a.state === 'bad'));
}

function assessShipping(archive: ArchiveStatus, configuration: Configuration): ArchiveFinding[] {
  const { problem, loss_seconds: loss, interval_seconds: interval } = archive;
  const subject = 'shipping';
  if (problem !== undefined) {
    // One failed request says little about the next.
    const isBrief =
      problem.code === 'ARCHIVE_STORE' && loss !== undefined && !isStale(loss, interval);
    const evidence = `the archive is not advancing: ${problem.text}`;
    return [
      {
        subject,
        state: isBrief ? 'warning' : 'bad',
        evidence,
        ...adviceFor(problem, configuration),
      },
    ];
  }
  if (loss === undefined)
    return [
      { subject, state: 'pending', evidence: 'the archive has no base yet', next_step: WAIT },
    ];
  if (!isStale(loss, interval)) return [];
  const evidence = `a restore from the archive would lose the last ${formatSeconds(loss)}`;
  const text =
    'If that is shrinking, wait. Otherwise see EtcdSyncerArchiveStale in docs/runbooks.md.';
  return [{ subject, state: 'bad', evidence, next_step: { action: 'wait', text } }];
}

function assessProof(
  { proof_problem: problem, proven_at }: ArchiveStatus,
  configuration: Configuration,
  nowMs: number,
): ArchiveFinding[] {
  const subject = 'proof';
  if (problem !== undefined) {
    // If damage affects the newest moment, the loss grows until the service has stored a new base.
    const evidence =
      problem.code === 'ARCHIVE_DAMAGED'
        ? `some earlier moments can no longer be restored from the archive (this warning lasts an hour): ${problem.text}`
        : `the archive's proof has not passed: ${problem.text}`;
    return [{ subject, state: 'warning', evidence, ...adviceFor(problem, configuration) }];
  }
  if (proven_at !== undefined && nowMs - Date.parse(proven_at) < UNPROVEN_MS) return [];
  const evidence = `the archive has not been proven ${proven_at ? `since ${formatTime(proven_at)}` : 'yet'}`;
  return [{ subject, state: 'pending', evidence, next_step: WAIT }];
}

function assessHidden({ hidden_objects: hidden }: ArchiveStatus): ArchiveFinding[] {
  if (hidden === undefined) return [];
  const evidence = `${formatCount(hidden)} of the archive's objects have been deleted or overwritten, and their originals last only as long as the bucket's lock`;
  const text =
    "Find the cause, and replace the store's credentials. See EtcdSyncerArchiveUnproven in docs/runbooks.md.";
  const next_step = { action: 'supply', needs: 'repair', text } as const;
  return [{ subject: 'proof', state: 'warning', evidence, code: 'ARCHIVE_DAMAGED', next_step }];
}

function assessKey({ key }: ArchiveStatus): ArchiveFinding[] {
  if (key !== 'not-confirmed') return [];
  const evidence = "the archive's private key has not been tried";
  const text =
    'Run `etcd-syncer check --archive-identity=FILE` once, with the copy of the key that a restore would use.';
  return [
    {
      subject: 'key',
      state: 'warning',
      evidence,
      next_step: { action: 'supply', needs: 'repair', text },
    },
  ];
}

function isStale(lossSeconds: number, intervalSeconds: number): boolean {
  return lossSeconds > intervalSeconds + STALE_SECONDS;
}

function adviceFor(
  { code }: ArchiveProblem,
  configuration: Configuration,
): Pick<ArchiveFinding, 'code' | 'next_step'> {
  if (!isErrorCode(code)) return { next_step: WAIT };
  return {
    code,
    next_step: { action: 'supply', needs: 'repair', text: actionOf(code, configuration) },
  };
}

/** Says in a line how much a restore would lose, how far back it reaches, and when that was proven. */
export function describeArchive(
  archive: ArchiveStatus,
  configuration: Configuration,
  nowMs: number,
): Answer {
  const { url, state, periods = [], loss_seconds: loss, proven_at } = archive;
  if (state === 'passive')
    return { state: 'unknown', text: 'Ask the active instance', detail: `It writes to ${url}.` };
  const [worst] = assessArchive(archive, configuration, nowMs);
  const tone = worst === undefined ? 'good' : worst.state === 'bad' ? 'bad' : 'warning';
  const [oldest] = periods;
  if (oldest === undefined || loss === undefined) {
    const nothing = oldest === undefined ? 'Nothing yet' : 'Nothing of this cluster';
    const text = archive.periods === undefined ? 'Unknown' : nothing;
    return { state: tone, text, detail: `The archive is in ${url}.` };
  }
  const gaps = periods.slice(1).filter(({ continues }) => !continues).length;
  const proofSeconds = Math.max(0, Math.round((nowMs - Date.parse(proven_at ?? '')) / 1_000));
  const text = [
    loss === 0 ? 'Would lose nothing' : `Would lose ${formatSeconds(loss)}`,
    `back to ${formatTime(oldest.from)}${gaps > 0 ? ` with ${formatCountOf(gaps, 'gap')}` : ''}`,
    proven_at === undefined ? 'not proven yet' : `proven ${formatSeconds(proofSeconds)} ago`,
  ].join('; ');
  return { state: tone, text, detail: `The archive is in ${url}.` };
}

/** A passive instance and a service without an archive have none of these series. */
export function exportArchive(
  metrics: Metrics,
  status: ArchiveStatus | undefined,
  configuration: Configuration,
): void {
  const archive = status?.state === 'passive' ? undefined : status;
  const secondsOf = (time?: string): number | undefined =>
    time === undefined ? undefined : Date.parse(time) / 1_000;
  metrics.set('etcd_syncer_archive_loss_seconds', archive?.loss_seconds);
  metrics.set(
    'etcd_syncer_archive_start_timestamp_seconds',
    secondsOf(archive?.periods?.[0]?.from),
  );
  metrics.set('etcd_syncer_archive_proven_timestamp_seconds', secondsOf(archive?.proven_at));
  const findings = archive && assessArchive(archive, configuration, Date.now());
  for (const subject of SUBJECTS) {
    const hasProblem = findings && Number(findings.some(each => each.subject === subject));
    metrics.set('etcd_syncer_archive_problem', hasProblem, { subject });
  }
}
