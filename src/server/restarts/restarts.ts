import type { Rejection } from '../../client-apps/certificates/rejection.ts';
import { isNamedForGrace } from '../../client-apps/inherited-leases/grace.ts';
import type { Application } from '../../client-apps/survey/leased-keys.ts';
import type { ClientSurvey } from '../../client-apps/survey/survey.ts';
import {
  MAX_INDEX_GAP,
  mayBeSimple,
  PADDING_RATE,
  SMALL_INDEX_GAP,
  type TokenKind,
} from '../../client-apps/survey/tokens.ts';
import type { TokenTrial } from '../../client-apps/survey/try-token.ts';
import { formatCount, formatSeconds, formatTime } from '../../base/util/units.ts';
import type { SkipEffect } from '../../promotion/skip-plan.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { MirrorOutcome, Restart, TokenStatus } from '../../promotion/restarts.ts';
import { quote } from '../../etcd/wire/describe.ts';

/* Decides which clients need a restart after a promotion (invariant 28), for `status` and `promote`. Pure. */

/** A cautious figure for the requests per second that a standby takes during a promotion. */
export const ASSUMED_RATE = 2_000;
export const SHOWN_NAMES = 3;
const NAME_CHARACTERS = 80;
const USE_REPLICA = 'use --mode=replica';

const ONE_KEY = "sign JWTs with one key, by giving both clusters' members the same --auth-token";

const TOKEN_FAULTS: Readonly<Record<Exclude<TokenTrial, 'accepted'> | 'simple', string>> = {
  simple: 'only the cluster that has issued a simple token knows it',
  invalid: "the standby has rejected one of the primary's JWTs as invalid",
  outdated:
    "the standby has rejected one of the primary's JWTs, because its auth revision is higher",
  untried: "none of the primary's tokens could be tried at the standby",
};

const SETTINGS: Readonly<Record<Application, string>> = {
  'go-zero': "let both clusters' members advertise the gateway's address for go-zero",
  Patroni: 'set use_proxies: true in Patroni',
  Vault: 'set sync = "false" in Vault',
};

export interface Clients extends ClientSurvey {
  readonly tokenKind: TokenKind;
  /** What the standby has made of one of the primary's JWTs. */
  readonly tokenTrial?: TokenTrial | undefined;
  /** Why their TLS settings would not work at the standby. */
  readonly rejection?: Rejection | undefined;
}

export interface RestartFacts {
  readonly clients: Clients;
  readonly request: PromotionRequest;
  /** False for a planned promotion, which loses no writes and follows no outage. */
  readonly isFailover: boolean;
  /** True once the promotion has done what it can. */
  readonly isDone: boolean;
  /** undefined in replica mode. */
  readonly mirror: MirrorOutcome | undefined;
  readonly skipEffect?: SkipEffect | undefined;
  /** A watch serves where no learner can join, as under k3s, so replica mode is no remedy. */
  readonly isWatch?: boolean;
  /** Present if writes may be lost: those after this time (ISO 8601), if it is known. */
  readonly lost?: { readonly after: string | undefined } | undefined;
}

export function findRestarts(facts: RestartFacts): readonly Restart[] {
  const rules = [
    certificates,
    proxies,
    watchers,
    revisions,
    writers,
    tokens,
    locks,
    registrations,
    discovery,
    unclassified,
    unexamined,
  ];
  const found = rules.flatMap(rule => rule(facts) ?? []);
  return facts.isDone ? found.map(({ remedy: _remedy, ...restart }) => restart) : found;
}

/** For a promoted mirror, whose old source may still issue tokens. */
export function findLateRestarts(tokens: TokenStatus | undefined): readonly Restart[] | undefined {
  if (!tokens?.index_gap) return undefined;
  const clients = 'clients that hang after a login at the old primary';
  const reason = `its raft index is ${formatCount(tokens.index_gap)} ahead of the new primary's`;
  return [{ kind: 'tokens', clients, reason }];
}

/** True if a promotion can be expected to make this many requests within --bump-limit. */
export function fitsBumpLimit(requests: number, { bumpLimit }: PromotionRequest): boolean {
  return requests <= Math.max(SMALL_INDEX_GAP, bumpLimit * ASSUMED_RATE);
}

function certificates({ clients: { rejection } }: RestartFacts): Restart | undefined {
  if (rejection === undefined) return undefined;
  const clients = 'clients that move to the standby, with new TLS settings';
  return { kind: 'certificates', code: 'TLS_CLIENTS_REJECTED', clients, ...rejection };
}

function proxies(facts: RestartFacts): Restart | undefined {
  const kind = 'proxies';
  if (watchers(facts) ?? revisions(facts))
    return {
      kind,
      clients: 'any grpc-proxy, before its clients',
      reason: 'it would serve them an outdated list from its cache',
    };
  if (rejectedTokens(facts) === undefined) return undefined;
  return {
    kind,
    clients: 'any grpc-proxy whose clients watch with a password, and then those clients',
    reason: "their watches resume with the old primary's tokens",
  };
}

function watchers({
  clients,
  request,
  isFailover,
  mirror,
  skipEffect,
  isWatch,
}: RestartFacts): Restart | undefined {
  // Kubernetes lists again. Low revisions affect every watcher, which the next rule says.
  if (
    (clients.isKubernetes && clients.registrations.length + clients.unknown.length === 0) ||
    mirror?.revisions === 'low'
  )
    return undefined;
  const affected = {
    kind: 'watchers',
    clients: "watchers that do not list again, such as etcd's gRPC resolver and jetcd",
  } as const;
  if (mirror?.revisions === 'high')
    return {
      ...affected,
      reason: "the standby's history begins above their revisions",
      remedy: clients.isKubernetes || isWatch ? undefined : `${USE_REPLICA} with --skip-compaction`,
    };
  if (skipEffect === 'cancels-idle-watches')
    return {
      ...affected,
      reason: 'the snapshot that skips revisions cancels idle watches that are open at the standby',
      remedy: 'set --keep-watches if the primary stopped when replication did',
    };
  if (request.skipCompaction || !(mirror || isFailover)) return undefined;
  return {
    ...affected,
    reason: "the promotion's compaction cancels their watches",
    remedy: clients.isKubernetes || request.compactsFor ? undefined : 'set --skip-compaction',
  };
}

function revisions({
  request,
  isFailover,
  mirror,
  skipEffect,
  isWatch,
}: RestartFacts): Restart | undefined {
  const kind = 'revisions';
  if (mirror?.revisions === 'low')
    return {
      kind,
      code: 'DEST_REVISION_LOW',
      clients: 'all clients that watch, or remember a revision',
      reason:
        "the standby's revision cannot be raised far enough within --bump-limit, and gateways hold their clients while it is below the primary's",
      remedy: anyOf('raise that limit', 'run `etcd-syncer lift`', !isWatch && USE_REPLICA),
    };
  if (skipEffect === 'falls-short')
    return {
      kind,
      clients: 'all clients that watch, or remember a revision',
      reason: 'the primary may have issued more revisions than are skipped',
      remedy: request.keepWatches ? 'remove --keep-watches' : undefined,
    };
  if (mirror || !isFailover || !request.keepWatches || request.skipCompaction) return undefined;
  return {
    kind,
    clients: 'clients that watch the standby',
    reason: 'they may have seen lost writes',
    remedy: 'remove --keep-watches',
  };
}

/** Kubernetes' API servers list again, and its allocators keep nothing that is not in etcd. */
function writers({ clients, lost }: RestartFacts): Restart | undefined {
  if (lost === undefined || clients.isKubernetes) return undefined;
  const when = lost.after ? `after ${formatTime(lost.after)}` : 'since replication stopped';
  return {
    kind: 'writers',
    clients: `clients that wrote to the primary ${when}`,
    reason:
      'they may rely on a lost write, such as a block of IDs from a counter that will issue them again',
  };
}

function tokens(facts: RestartFacts): Restart | undefined {
  return hangingTokens(facts) ?? rejectedTokens(facts);
}

function rejectedTokens({ clients, mirror, isWatch }: RestartFacts): Restart | undefined {
  const { tokenKind, tokenTrial = 'untried' } = clients;
  const fault = mayBeSimple(tokenKind) ? 'simple' : tokenTrial;
  if (tokenKind === 'none' || fault === 'accepted') return undefined;
  return {
    kind: 'logins',
    clients: 'clients with a password that do not log in again',
    reason: `${TOKEN_FAULTS[fault]}, and libraries such as aetcd and npm's etcd3 keep their token`,
    // A mirror's auth revision differs from the primary's, so one key is not enough.
    remedy: mirror === undefined ? ONE_KEY : isWatch ? undefined : `${USE_REPLICA}, and ${ONE_KEY}`,
  };
}

function hangingTokens({ request, isDone, mirror, isWatch }: RestartFacts): Restart | undefined {
  if (mirror?.tokens?.kind !== 'simple') return undefined;
  const affected = { kind: 'tokens', clients: 'clients that log in with a password' } as const;
  const gap = mirror.tokens.index_gap;
  if (gap === undefined)
    return {
      ...affected,
      reason:
        "their tokens hang if the standby's raft index is the lower one, which could not be checked",
    };
  if (isDone ? gap === 0 : fitsBumpLimit(gap, request)) return undefined;
  const wait = `let etcd-syncer close the gap, which takes at least ${formatSeconds(gap / PADDING_RATE)}`;
  return {
    ...affected,
    reason: `their tokens hang, because the standby's raft index is ${formatCount(gap)} too low`,
    remedy: anyOf(
      gap <= MAX_INDEX_GAP && wait,
      'run the standby with JWTs',
      !isWatch && USE_REPLICA,
    ),
  };
}

/** @param lockKey one that a promotion has found, which may be newer than the survey */
export function lockNames({ locks }: ClientSurvey, lockKey: string | undefined): string[] {
  const names = locks.map(({ prefix }) => prefix);
  const isNew = lockKey !== undefined && !names.some(prefix => lockKey.startsWith(prefix));
  return isNew ? [...names, lockKey] : names;
}

function locks({ clients, mirror, isWatch }: RestartFacts): Restart | undefined {
  if (mirror === undefined) return undefined;
  const names = lockNames(clients, mirror.lockKey);
  if (names.length === 0) return undefined;
  return {
    kind: 'locks',
    clients: `holders and waiters of locks and elections (${listNames(names)})`,
    reason:
      'a mirror does not keep their order, so gateways hold all clients for your confirmation if a lock has waiters',
    remedy: isWatch ? undefined : USE_REPLICA,
  };
}

function registrations({ clients, request, isFailover }: RestartFacts): Restart | undefined {
  // The operator knows more than the survey.
  const named = clients.unknown.filter(({ prefix }) => isNamedForGrace(request, prefix));
  const names = [...clients.registrations, ...named].map(({ prefix }) => prefix);
  if (!isFailover || names.length === 0) return undefined;
  const restart = {
    kind: 'registrations',
    clients: `providers that do not register again by themselves (${listNames(names)})`,
    reason: 'they give their leases up after one TTL without an answer, even with a grace',
    remedy: 'have them register again when their keepalive ends',
  } as const;
  const exposed = names.filter(prefix => !hasGrace(request, prefix));
  if (exposed.length === 0) return restart;
  const grace =
    request.leaseGrace > 0
      ? `add ${listNames(exposed)} to --lease-grace-prefix`
      : 'set --lease-grace, list them in --lease-grace-prefix';
  return {
    ...restart,
    reason: 'their leases can expire before they have reconnected',
    remedy: `${grace}, and ${restart.remedy}`,
  };
}

/** A narrower prefix shows that the operator has chosen among the group's keys. */
function hasGrace(request: PromotionRequest, prefix: string): boolean {
  const { leaseGrace, leaseGracePrefixes = [] } = request;
  return leaseGrace > 0 && (leaseGracePrefixes.length === 0 || isNamedForGrace(request, prefix));
}

/** With a grace for all leases, grace-warnings.ts names these keys instead. */
function unclassified({ clients, request, isFailover }: RestartFacts): Restart | undefined {
  const names = clients.unknown
    .map(({ prefix }) => prefix)
    .filter(prefix => !(hasGrace(request, prefix) || isNamedForGrace(request, prefix)));
  if (!isFailover || names.length === 0) return undefined;
  const grace = request.leaseGrace > 0 ? '' : 'set --lease-grace, and ';
  return {
    kind: 'unknown',
    clients: `possibly the owners of keys whose use is unknown (${listNames(names)})`,
    reason:
      'these may be locks, so they get no grace, and can expire before their owners reconnect',
    remedy: `${grace}list those that are registrations in --lease-grace-prefix`,
  };
}

function discovery({ clients: { applications } }: RestartFacts): Restart | undefined {
  if (applications.length === 0) return undefined;
  return {
    kind: 'discovery',
    clients: `${applications.join(', ')}, unless set up to stay at one address`,
    reason: "clients that discover the members keep using the old primary's",
    remedy: applications.map(name => SETTINGS[name]).join('; '),
  };
}

function unexamined({ clients, isFailover, mirror }: RestartFacts): Restart | undefined {
  if (!(clients.isPartial && (mirror || isFailover))) return undefined;
  return {
    kind: 'unknown',
    clients: 'possibly other owners of leases',
    reason: 'not every lease has been examined',
  };
}

function anyOf(...remedies: readonly (string | false)[]): string {
  return remedies
    .filter(remedy => remedy !== false)
    .map((remedy, at, all) => (at > 0 && at === all.length - 1 ? `or ${remedy}` : remedy))
    .join(', ');
}

/** A backtick would make a key's name look like a command. */
export function listNames(names: readonly string[], total: number = names.length): string {
  const shown = names
    .slice(0, SHOWN_NAMES)
    .map(name => quote(name.slice(0, NAME_CHARACTERS)).replaceAll('`', '\\x60'));
  const more = total - shown.length;
  return shown.join(', ') + (more > 0 ? ` and ${formatCount(more)} more` : '');
}
