import { actionOf, isErrorCode, isSourceFailure } from '../../base/errors/error-codes.ts';
import type { Configuration } from '../../base/model/configuration.ts';
import { formatSeconds } from '../../base/util/units.ts';
import { assessArchive } from '../../server/status/archive.ts';
import type { ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import { isSilent } from '../../server/status/figures.ts';
import { withNextStep } from '../../server/status/verdict/verdict.ts';
import { type Assessment, capitalize, type Verdict } from '../../status/assessment.ts';

/* The verdict of a service with an archive and no standby. Pure. */

/** Until then, a missing connection is not a fault. */
const CONNECT_SECONDS = 10;
/** An older error does not explain a present problem. */
const CAUSE_MS = 30_000;

type Facts = Omit<ArchiveServiceStatus, 'verdict'>;

export function configurationIn({ source }: Facts): Configuration {
  return source.kind === 'watch' ? 'archive-watch' : 'archive';
}

/** Call `verdictOf` about once a second, so that it can tell when a problem began. */
export class ArchiveVerdicts {
  #problem = { kind: '', sinceMs: 0 };

  verdictOf(facts: Facts, nowMs: number): Verdict {
    const { kind, seconds = 0, ...verdict } = assess(facts, nowMs);
    if (kind !== this.#problem.kind) this.#problem = { kind, sinceMs: nowMs - seconds * 1_000 };
    if (verdict.state === 'good') return verdict;
    return withNextStep({ ...verdict, since: new Date(this.#problem.sinceMs).toISOString() });
  }
}

/** Among equally bad findings, the one nearest to the source is shown first, since it causes the others. */
function assess(facts: Facts, nowMs: number): Assessment {
  const found = [
    ...assessSource(facts, nowMs),
    ...assessHistory(facts),
    ...assessArchive(facts.archive, configurationIn(facts), nowMs).map(
      ({ subject, state, evidence, ...advice }): Assessment => ({
        kind: subject,
        state: state === 'bad' ? 'bad' : 'warning',
        text: capitalize(evidence),
        detail: '',
        ...advice,
      }),
    ),
  ];
  const worst = found.find(({ state }) => state === 'bad') ?? found[0];
  if (worst === undefined)
    return { kind: 'good', state: 'good', text: "Archiving the primary's writes", detail: '' };
  const others = found.filter(each => each !== worst).map(({ text }) => `${text}.`);
  return { ...worst, detail: [worst.detail, ...others].filter(Boolean).join(' ') };
}

function assessSource(facts: Facts, nowMs: number): Assessment[] {
  const { phase, source, uptime_seconds } = facts;
  const waiting = (text: string, cause = {}): Assessment[] => [
    { kind: phase, state: 'warning', text, detail: '', ...cause },
  ];
  const fault = (text: string, seconds = 0): Assessment[] => [
    { kind: 'source', state: 'bad', side: 'source', text, seconds, ...causeOf(facts, nowMs) },
  ];
  const { silent_seconds: silent = 0 } = source;
  if (phase === 'stopped') return waiting('Stopping');
  if (phase === 'seating') {
    return uptime_seconds < CONNECT_SECONDS
      ? waiting('Connecting to the primary')
      : fault('Not connected to the primary: new writes are not being recorded');
  }
  if (isSilent({ source: { silent_seconds: silent } })) {
    const text = `The primary has been silent for ${formatSeconds(silent)}: new writes are not being recorded`;
    return fault(text, silent);
  }
  if (phase === 'replicating') return [];
  const cause = causeOf(facts, nowMs);
  return waiting('Catching up with the primary', cause.code === undefined ? {} : cause);
}

function causeOf(facts: Facts, nowMs: number): Pick<Verdict, 'detail' | 'code' | 'action'> {
  // A learner keeps dialing the known members, so a replaced cluster shows only in the errors of its streams.
  if (facts.source.peers?.some(({ lastError }) => lastError?.includes('cluster ID mismatch'))) {
    const code = 'SOURCE_CLUSTER_MISMATCH';
    const detail = "Another cluster answers at the primary's address.";
    return { detail, code, action: actionOf(code, configurationIn(facts)) };
  }
  for (const { at, code, message } of facts.last_errors.toReversed())
    if (nowMs - Date.parse(at) < CAUSE_MS && isErrorCode(code) && isSourceFailure(code)) {
      const action = actionOf(code, configurationIn(facts));
      return { detail: `${capitalize(message)}.`, code, action };
    }
  return { detail: '', action: actionOf('SOURCE_UNREACHABLE', configurationIn(facts)) };
}

function assessHistory(facts: Facts): Assessment[] {
  const text = facts.history?.problem ?? facts.history?.warning;
  if (text === undefined) return [];
  const action = actionOf('HISTORY_FAILED', configurationIn(facts));
  return [{ kind: 'history', state: 'warning', text: capitalize(text), detail: '', action }];
}
