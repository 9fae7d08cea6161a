import { isUtf8 } from 'node:buffer';
import { SUGGESTED_GRACE_SECONDS } from '../applications/inherited-leases/grace.ts';
import type { KeyGroup } from '../applications/survey/leased-keys.ts';
import type { ClientSurvey } from '../applications/survey/survey.ts';
import { mayBeSimple } from '../applications/survey/tokens.ts';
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
    return ['Kubernetes needs a standby with a high revision (docs/2-set-up/kubernetes.md)'];
  if (usage === undefined) return [];
  const { locks, registrations, tokens } = usage;
  const { revision = 0, hasKeys = true } = contents ?? {};
  return [
    locks.length > 0 && `a lock under ${listed(locks)} can get two holders`,
    registrations.length > 0 &&
      `watchers of the registrations under ${listed(registrations)} may need a restart`,
    mayBeSimple(tokens) && 'clients with simple tokens may hang until they are restarted',
    tokens === 'jwt' && 'older clients may need a restart if both clusters sign JWTs with one key',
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
      "The primary's clients could not be surveyed: choose the options in docs/4-recover/promotion.md.";
    return [{ reason, settings: {} }];
  }
  const { given, config } = facts;
  const isEmpty = contents?.hasKeys === false;
  return [
    ...(config.leaseGrace === 0 ? [] : chooseGrace(usage, config)),
    ...(given.skipCompaction === false ? [] : [chooseWatches(usage, isEmpty, config)]),
  ];
}

function chooseGrace(usage: ClientSurvey, config: Config): Choice[] {
  const { registrations, isPartial } = usage;
  const exclusive = [...usage.locks, ...usage.leaders];
  const isGiven = config.leaseGrace !== undefined;
  const length = isGiven ? '' : ` ${GRACE} outlasts gRPC's longest reconnection delay.`;
  const grace = {
    reason: `After a failover, the service gives leases a grace, so that registrations survive.${length}`,
    settings: { leaseGrace: GRACE, leasesInBackground: true },
  };
  if (config.leaseGracePrefix.length > 0) return [grace];
  const sampled = isPartial ? ' Only some leases were examined.' : '';
  if (exclusive.length === 0) {
    const reason = `No lock was found, so every lease gets that grace, including those of later services. If you add locks, set lease-grace-prefix, or the grace delays their takeover.${sampled}`;
    return [grace, { reason, settings: {} }];
  }
  const leaseGracePrefix = gracePrefixes(registrations, exclusive);
  const delay = `would delay a takeover under ${listed(exclusive)}`;
  if (leaseGracePrefix.length === 0 && isGiven) {
    const reason = `That grace ${delay}: list your registrations in lease-grace-prefix.${sampled}`;
    return [grace, { reason, settings: {} }];
  }
  if (leaseGracePrefix.length === 0) {
    const reason = `A grace for all leases ${delay}. If you add registrations, set lease-grace to ${GRACE}, with their lease-grace-prefix.${sampled}`;
    return [{ reason, settings: {} }];
  }
  const reason = `Only registrations get that grace, because it ${delay}. Extend lease-grace-prefix if a later service registers elsewhere.${sampled}`;
  return [grace, { reason, settings: { leaseGracePrefix } }];
}

/**
 * The survey's prefixes already cover sibling services in one folder. The file holds only text, so a
 * binary prefix is cut short.
 */
function gracePrefixes(
  registrations: readonly KeyGroup[],
  exclusive: readonly KeyGroup[],
): string[] {
  const prefixes = registrations.flatMap(({ prefix }) => {
    const bytes = fromByteString(prefix);
    if (isUtf8(bytes)) return bytes.toString();
    const start = prefix.replace(/[^ -~].*/s, '');
    return exclusive.some(lock => lock.prefix.startsWith(start)) ? [] : start;
  });
  return [...new Set(prefixes)].sort();
}

function chooseWatches({ registrations }: ClientSurvey, isEmpty: boolean, config: Config): Choice {
  if (registrations.length === 0 && !isEmpty && !config.skipCompaction) {
    const reason =
      'No registration was found, so a failover compacts, and watchers must list again. If yours do not, set skip-compaction.';
    return { reason, settings: {} };
  }
  const later = isEmpty ? ' Remove this if Kubernetes will use the primary.' : '';
  return {
    reason: `Watches continue through a failover, because many consumers of a registry never list again. One may keep a write that was lost.${later}`,
    settings: { skipCompaction: true },
  };
}

function listed(groups: readonly KeyGroup[]): string {
  const names = groups.slice(0, MAX_LISTED).map(({ prefix }) => quote(prefix));
  return `${names.join(', ')}${groups.length > MAX_LISTED ? ' and others' : ''}`;
}
