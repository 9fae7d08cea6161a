import { isUtf8 } from 'node:buffer';
import { SUGGESTED_GRACE_SECONDS } from '../client-apps/inherited-leases/grace.ts';
import type { KeyGroup } from '../client-apps/survey/leased-keys.ts';
import type { ClientSurvey } from '../client-apps/survey/survey.ts';
import { mayBeSimple } from '../client-apps/survey/tokens.ts';
import { fromByteString } from '../base/model/bytes.ts';
import { formatCount } from '../base/util/units.ts';
import type { Config } from '../config/options.ts';
import { quote } from '../etcd/wire/describe.ts';
import type { Choice, Contents, Facts, Source } from './facts.ts';

/* Decides what the source's applications need from the mode, and from a promotion. It does no I/O. */

const GRACE = `${SUGGESTED_GRACE_SECONDS}s`;
/** A mirror's promotion makes this many writes whatever its time limit. */
const FEW_REVISIONS = 5_000;
const MAX_LISTED = 3;

/** Returns each thing that a failover would cost the source's clients in mirror mode. */
export function mirrorCosts({ contents, usage }: Source): string[] {
  if (contents?.isKubernetes)
    return [
      'Kubernetes needs a standby with a high revision (docs/2-set-up/mirror-mode.md#revisions)',
    ];
  if (usage === undefined) return [];
  const { locks, tokens } = usage;
  const watched = [...usage.registrations, ...usage.unknown];
  const { revision = 0, hasKeys = true } = contents ?? {};
  return [
    locks.length > 0 && `a lock under ${listed(locks)} can get two holders`,
    watched.length > 0 && `watchers of the keys under ${listed(watched)} may need a restart`,
    mayBeSimple(tokens) && 'clients with simple tokens may hang until they are restarted',
    tokens === 'jwt' && 'clients that do not log in again may need a restart',
    revision > FEW_REVISIONS &&
      `the standby may stay below revision ${formatCount(revision)}, where watchers miss events`,
    !hasKeys && 'the applications that this empty primary gets later may need a restart',
  ].filter(cost => cost !== false);
}

/** True if a mirror's promotion cannot be expected to raise the standby's revision far enough. */
export function needsHighRevision({ isKubernetes, revision }: Contents): boolean {
  return isKubernetes || revision > FEW_REVISIONS;
}

export function choosePromotion(facts: Facts): Choice[] {
  const { contents, usage } = facts.source;
  if (contents?.isKubernetes || usage?.isKubernetes) {
    const reason =
      'A failover compacts and gives leases no grace, because Kubernetes must list again.';
    return [{ reason, settings: {} }];
  }
  if (usage === undefined) {
    const reason =
      "The primary's clients could not be surveyed: choose the options in docs/2-set-up/clients.md.";
    return [{ reason, settings: {} }];
  }
  const { given, config } = facts;
  const isEmpty = contents?.hasKeys === false;
  return [
    ...(config.leaseGrace === 0 ? [] : chooseGrace(usage, config)),
    ...(given.skipCompaction === false ? [] : [chooseWatches(isEmpty)]),
  ];
}

function chooseGrace(usage: ClientSurvey, config: Config): Choice[] {
  const { registrations, locks, leaders, unknown, isPartial } = usage;
  const isGiven = config.leaseGrace !== undefined;
  const length = isGiven ? '' : ` ${GRACE} outlasts gRPC's longest reconnection delay.`;
  const grace = {
    reason: `After a failover, the service gives leases a grace, so that registrations survive.${length}`,
    settings: { leaseGrace: GRACE, leasesInBackground: true },
  };
  if (config.leaseGracePrefix.length > 0) return [grace];
  const sampled = isPartial ? ' Only some leases were examined.' : '';
  if (unknown.length === 0) {
    const reason = `Every lease gets that grace, including those of later services, unless it holds a lock.${sampled}`;
    return [grace, { reason, settings: {} }];
  }
  const leaseGracePrefix = gracePrefixes(registrations, [...locks, ...leaders, ...unknown]);
  const delay = `could delay a takeover under ${listed(unknown)}, whose keys may be locks`;
  if (leaseGracePrefix.length === 0 && isGiven) {
    const reason = `That grace ${delay}: list your registrations in lease-grace-prefix.${sampled}`;
    return [grace, { reason, settings: {} }];
  }
  if (leaseGracePrefix.length === 0) {
    const reason = `A grace for all leases ${delay}. If those are registrations, set lease-grace to ${GRACE}.${sampled}`;
    return [{ reason, settings: {} }];
  }
  const reason = `Only registrations get that grace, because it ${delay}. If those are registrations, extend lease-grace-prefix.${sampled}`;
  return [grace, { reason, settings: { leaseGracePrefix } }];
}

/**
 * The survey's prefixes already cover sibling services in one folder. The file holds only text, so a
 * binary prefix is cut short.
 */
function gracePrefixes(
  registrations: readonly KeyGroup[],
  withheld: readonly KeyGroup[],
): string[] {
  const prefixes = registrations.flatMap(({ prefix }) => {
    const bytes = fromByteString(prefix);
    if (isUtf8(bytes)) return bytes.toString();
    const start = prefix.replace(/[^ -~].*/s, '');
    return withheld.some(each => each.prefix.startsWith(start)) ? [] : start;
  });
  return [...new Set(prefixes)].sort();
}

/** Any application may watch, and only Kubernetes is known to list again after a compaction. */
function chooseWatches(isEmpty: boolean): Choice {
  const later = isEmpty ? ' Remove this if Kubernetes will use the primary.' : '';
  return {
    reason: `Watches continue through a failover, because many clients never list again. One that is likely to lose writes still compacts.${later}`,
    settings: { skipCompaction: true },
  };
}

function listed(groups: readonly KeyGroup[]): string {
  const names = groups.slice(0, MAX_LISTED).map(({ prefix }) => quote(prefix));
  return `${names.join(', ')}${groups.length > MAX_LISTED ? ' and others' : ''}`;
}
