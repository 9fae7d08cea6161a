import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Side } from '../../base/model/side.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { probeClientTrust } from '../../client-apps/certificates/client-trust.ts';
import type { Rejection } from '../../client-apps/certificates/rejection.ts';
import { hasKnownKubernetesKey, hasKubernetesKeys } from '../../client-apps/kubernetes.ts';
import { APPLICATIONS } from '../../client-apps/survey/leased-keys.ts';
import { surveyClients, surveyMirroredClients } from '../../client-apps/survey/survey.ts';
import { readTokenKind, TOKEN_KINDS } from '../../client-apps/survey/tokens.ts';
import {
  TOKEN_TRIALS,
  type TokenTrial,
  tryPrimaryToken,
} from '../../client-apps/survey/try-token.ts';
import { PairPoller } from '../../clusters/primary/pair-poller.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import { failoverWith } from '../../promotion/options.ts';
import type { Restart } from '../../promotion/restarts.ts';
import { readStoredRevision } from '../../promotion/stored-revision.ts';
import { effectOfSkip, type SkipStatus } from '../../status/skip-status.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import { hasLostSource, replicatedRevision } from '../status/figures.ts';
import type { ServiceView } from '../status/probes/loss-watch.ts';
import { Poll } from '../status/probes/poll.ts';
import { situationOf } from '../status/situation.ts';
import { isReversedIn, type Status } from '../status/status.ts';
import {
  failoverIn,
  type Known,
  outageMsOf,
  predictMargin,
  predictRestarts,
  revisionGapOf,
} from './facts.ts';
import { findGraceWarnings } from './grace-warnings.ts';
import { type Clients, findLateRestarts } from './restarts.ts';
import { forecastMirrorSkip, forecastReplicaSkip } from './skip-forecast.ts';

/** While the source is up, the cost of a skip is given for an outage of this length. */
const LONG_OUTAGE_MS = 3_600_000;
const TICK_MS = 1_000;
const STORED_REVISION_MS = 2_000;
const KUBERNETES_INTERVAL_MS = 5_000;
const FIRST_INTERVAL_MS = 10_000;
/** Below the five minutes after which an unused token expires, since a login is a raft entry. */
const LAST_INTERVAL_MS = 240_000;
/** Lengthens the interval, so that a cluster gets at most ten requests per second on average. */
const MS_PER_REQUEST = 100;
/** What a search through the index of keys counts for. */
const KEY_SEARCH_REQUESTS = 200;
/** A survey makes a bounded number of requests. */
const TIMEOUT_MS = 60_000;
/** The test takes several handshakes per member, so clusters that agree are not tested with every survey. */
const TRUST_INTERVAL_MS = 900_000;

const GROUPS = z.array(
  z.object({ prefix: z.string().transform(text => text as ByteString), count: z.number() }),
);
const KNOWN = z.object({
  clients: z.object({
    registrations: GROUPS,
    locks: GROUPS,
    leaders: GROUPS,
    unknown: GROUPS.default([]),
    applications: z.array(z.enum(APPLICATIONS)),
    isKubernetes: z.boolean(),
    isPartial: z.boolean(),
    tokenKind: z.enum(TOKEN_KINDS),
    tokenTrial: z.enum(TOKEN_TRIALS).optional(),
    rejection: z.object({ reason: z.string(), remedy: z.string() }).optional(),
  }),
  revisionGap: z.number().or(z.literal('high')),
  keys: z.number(),
});

type Survey = Omit<Known, 'revisionGap'> & { readonly requests: number };

export const UNEXAMINED: Clients = {
  registrations: [],
  locks: [],
  leaders: [],
  unknown: [],
  applications: [],
  isKubernetes: false,
  isPartial: true,
  tokenKind: 'none',
};

/** @param client of a mirror's standby, or of either cluster in replica mode */
export async function readClients(
  client: EtcdClient,
  config: Config,
): Promise<Clients & { readonly requests: number }> {
  const filter = keyFilterOf(config);
  const survey = await (modeFacts(config).copiesAllKeys
    ? surveyClients(client, filter)
    : surveyMirroredClients(client, filter, config.leaseTtlFloor));
  const clients = { ...survey, tokenKind: await readTokenKind(client) };
  if (!config.skipCompaction || survey.isKubernetes) return clients;
  // Whether a failover compacts depends on this more thorough search.
  const isKubernetes = await hasKubernetesKeys(client, filter);
  return { ...clients, isKubernetes, requests: survey.requests + KEY_SEARCH_REQUESTS };
}

async function countMirroredKeys(client: EtcdClient, config: Config): Promise<number> {
  let keys = 0;
  for (const prefix of keyFilterOf(config).destinationPrefixes)
    keys += (await unlessDenied(countKeys(client, prefix))) ?? 0;
  return keys;
}

/** Clients rarely change, so the interval doubles with each survey, whether or not it has failed. */
export function surveyDelayMs(earlierSurveys: number, requests: number): number {
  const intervalMs = Math.min(LAST_INTERVAL_MS, FIRST_INTERVAL_MS * 2 ** earlierSurveys);
  return Math.max(intervalMs, requests * MS_PER_REQUEST);
}

export function clientsFile({ config, logger }: Context): Evidence<Known> {
  return evidenceFile<Known>(config.dataDir.evidence('clients'), KNOWN, logger);
}

/** Surveys the primary's clients while it is up, and remembers them for the failover. */
export class ClientWatch {
  readonly #context: Context;
  readonly #poller: PairPoller;
  readonly #service: ServiceView;
  readonly #file: Evidence<Known>;
  readonly #storedRevision: Poll<number | undefined>;
  #lostClusterId: string | undefined;
  #known: Known | undefined;
  /** The peak rate that replication has stored for a failover. */
  #sourceRate: number | undefined;
  #stage: string | undefined;
  #isReversed: boolean | undefined;
  #dueMs = 0;
  #surveys = 0;
  #trustDueMs = 0;
  /** The last check for Kubernetes' keys, and the revision up to which there were none. */
  #searched = { atMs: 0, revision: 0 };

  constructor(context: Context, service: ServiceView) {
    this.#context = context;
    this.#poller = new PairPoller(context, 'survey the clients');
    this.#service = service;
    this.#file = clientsFile(context);
    this.#storedRevision = new Poll({
      subject: () => this.#lostClusterId,
      read: id => readStoredRevision(context, BigInt(`0x${id}`)),
      intervalMs: STORED_REVISION_MS,
    });
  }

  get clients(): Clients {
    return this.#known?.clients ?? UNEXAMINED;
  }

  restartsIn(status: Status): readonly Restart[] | undefined {
    if (situationOf(status) === 'promoted') return findLateRestarts(status.tokens);
    const known = this.#knownIn(status);
    if (known === undefined) return undefined;
    const nowMs = Date.now();
    const margin = predictMargin(status, this.#sourceRate, nowMs);
    const isLost = outageMsOf(status, nowMs) !== undefined;
    const skip = isLost ? this.skipIn(status, nowMs) : undefined;
    const request = failoverIn(status);
    return predictRestarts(
      status,
      known,
      request,
      margin,
      skip && effectOfSkip(skip, request.skipCompaction),
      isLost && hasLostSource(status) ? status.caught_up_at : undefined,
    );
  }

  /** Starts and stops the reads of the revision at which a lost source was last seen. */
  sample(facts: Status, nowMs: number): void {
    const isLost = outageMsOf(facts, nowMs) !== undefined;
    this.#lostClusterId = isLost ? facts.source.cluster_id : undefined;
  }

  skipIn(status: Status, nowMs: number): SkipStatus | undefined {
    const outageMs = outageMsOf(status, nowMs);
    const [known, rate] = [this.#knownIn(status), this.#sourceRate];
    if (known === undefined || rate === undefined) return undefined;
    const seconds = Math.round((outageMs ?? LONG_OUTAGE_MS) / 1_000);
    const [request, lead] = [failoverIn(status), this.leadIn(status)];
    return modeFacts(status).leadsStandby
      ? forecastReplicaSkip({ seconds, rate, lead }, request, status.replica)
      : forecastMirrorSkip({ seconds, rate, lead }, request, known);
  }

  /** How many revisions a lost source has been seen ahead of the standby. */
  leadIn(status: Status): number {
    const replicated = replicatedRevision(status);
    const stored = this.#storedRevision.result?.value ?? 0;
    const seen = Math.max(stored, status.source_serving?.revision ?? 0);
    return replicated && Math.max(0, seen - replicated);
  }

  /** For the stored options. A promotion's report has its own. */
  graceWarningsIn(status: Status): readonly string[] | undefined {
    if (situationOf(status) === 'promoted') return undefined;
    return findGraceWarnings(this.clients, failoverWith(status.promotion_options));
  }

  async start(): Promise<AsyncDisposable> {
    this.#known = await this.#file.load();
    const polls = [
      this.#poller.start(signal => this.#poll(signal), TICK_MS),
      this.#storedRevision.start(),
    ];
    return {
      [Symbol.asyncDispose]: async () => {
        await Promise.all(polls.map(poll => poll[Symbol.asyncDispose]()));
      },
    };
  }

  async #poll(signal: AbortSignal): Promise<void> {
    this.#sourceRate = await this.#context.config.dataDir.lastCaughtUp.rate();
    const status = this.#service.facts();
    if (stageOf(status) !== this.#stage) {
      this.#poller.disconnect();
      [this.#stage, this.#dueMs, this.#surveys, this.#trustDueMs] = [stageOf(status), 0, 0, 0];
    }
    if (this.#stage === undefined) return;
    const revision = replicatedRevision(status);
    if (performance.now() < this.#dueMs) return await this.#noticeKubernetes(revision, signal);
    await this.#followDirection(isReversedIn(status));
    const revisionGap = this.#gapIn(status);
    const survey = await this.#survey(revisionGap === 'high', signal).catch(
      this.#poller.logFailure,
    );
    this.#dueMs = performance.now() + surveyDelayMs(this.#surveys, survey?.requests ?? 0);
    this.#surveys += 1;
    if (survey !== undefined) this.#searched = { atMs: performance.now(), revision };
    const { clients, keys } = survey ?? this.#known ?? { clients: UNEXAMINED, keys: 0 };
    const rejection = await this.#findRejection(signal);
    const tokenTrial = clients.tokenKind === 'jwt' ? await this.#tryToken(signal) : undefined;
    const known = { clients: { ...clients, rejection, tokenTrial }, revisionGap, keys };
    if (signal.aborted || isDeepStrictEqual(known, this.#known)) return;
    await this.#file.save(known);
    this.#known = known;
  }

  /**
   * Kubernetes' data overrules a stored --skip-compaction, and the status must say so before an
   * outage. The next survey can be minutes away, so new writes are followed by this cheap check.
   */
  async #noticeKubernetes(revision: number, signal: AbortSignal): Promise<void> {
    const [known, searched, atMs] = [this.#known, this.#searched, performance.now()];
    if (!this.#context.config.skipCompaction || known?.clients.isKubernetes !== false) return;
    if (revision === searched.revision || atMs < searched.atMs + KUBERNETES_INTERVAL_MS) return;
    this.#searched = { ...searched, atMs };
    const config = await this.#service.currentConfig();
    const read = (client: EtcdClient): Promise<boolean> =>
      hasKnownKubernetesKey(client, keyFilterOf(config));
    if (await this.#poller.access(config).use(surveyedSide(config), read, signal)) {
      const found = { ...known, clients: { ...known.clients, isKubernetes: true } };
      await this.#file.save(found);
      this.#known = found;
    }
    this.#searched = { atMs, revision };
  }

  /** A rejection describes the standby, so it ends when the clusters change roles. */
  async #followDirection(isReversed: boolean): Promise<void> {
    const wasReversed = this.#isReversed ?? isReversed;
    this.#isReversed = isReversed;
    if (wasReversed === isReversed || this.#known?.clients.rejection === undefined) return;
    this.#known = { ...this.#known, clients: { ...this.clients, rejection: undefined } };
    await this.#file.save(this.#known);
  }

  /** Keeps the last result while a cluster does not answer, because a failover needs it then. */
  async #findRejection(signal: AbortSignal): Promise<Rejection | undefined> {
    if (signal.aborted || performance.now() < this.#trustDueMs) return this.clients.rejection;
    const probe = this.#service.currentConfig().then(probeClientTrust);
    const trust = await orAborted(probe, signal).catch(this.#poller.logFailure);
    if (trust === undefined || trust === 'unknown') return this.clients.rejection;
    if (typeof trust === 'object') return trust;
    this.#trustDueMs = performance.now() + TRUST_INTERVAL_MS;
    return undefined;
  }

  /** Keeps the last result too. */
  async #tryToken(signal: AbortSignal): Promise<TokenTrial | undefined> {
    const config = await this.#service.currentConfig();
    if (config.sourceUser === undefined) return undefined;
    const trial = await this.#poller
      .access(config)
      .use('source', client => tryPrimaryToken({ ...this.#context, config }, client), signal)
      .catch(this.#poller.logFailure);
    return trial === undefined || trial === 'untried' ? this.clients.tokenTrial : trial;
  }

  /** A prediction needs a survey, and a standby that this instance can promote. */
  #knownIn(status: Status): Known | undefined {
    const hasStandby = ['following', 'rehearsing', 'unconnected'].includes(situationOf(status));
    if (this.#known === undefined || !hasStandby) return undefined;
    return { ...this.#known, revisionGap: this.#gapIn(status) };
  }

  #gapIn(status: Status): Known['revisionGap'] {
    return revisionGapOf(status) ?? this.#known?.revisionGap ?? 0;
  }

  async #survey(hasHighRevision: boolean, signal: AbortSignal): Promise<Survey> {
    const config = await this.#service.currentConfig();
    const rewritesKeys = !modeFacts(config).sharesRevisions && !hasHighRevision;
    const read = async (client: EtcdClient): Promise<Survey> => {
      const { requests, ...clients } = await readClients(client, config);
      return {
        clients,
        requests,
        keys: rewritesKeys ? await countMirroredKeys(client, config) : 0,
      };
    };
    return await this.#poller.access(config).use(surveyedSide(config), read, signal, TIMEOUT_MS);
  }
}

function surveyedSide(config: Config): Side {
  return modeFacts(config).forwardsLogins ? 'source' : 'destination';
}

/** Names the direction while a survey makes sense. ZooKeeper's clients all have to be changed anyway. */
function stageOf(status: Status): string | undefined {
  const { source, phase, replicated_at, switchover, direction } = status;
  const situation = situationOf(status);
  const hasCopy =
    phase === 'replicating' || (replicated_at !== undefined && phase === 'catching-up');
  const isDue = situation === 'passive' || (situation === 'following' && hasCopy);
  return isDue && source.kind !== 'zookeeper'
    ? [switchover?.count, direction?.source].join()
    : undefined;
}
