import { SyncerError, toOperationError } from '../../base/errors/errors.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import type { ModeContext } from '../../server/mode.ts';
import { Poll } from '../../server/status/probes/poll.ts';
import {
  blockedBy,
  CAN_FAIL_OVER,
  type FailoverStatus,
  undecided,
} from '../../status/failover-status.ts';
import { requireRoomForRecords } from '../../storage/data-dir/write-check.ts';
import { askPeers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { describeFailoverBlocker } from '../promote/failover-blocker.ts';
import { collectResults } from '../standby-only/survey.ts';
import type { Controller } from './controller.ts';
import type { UndoReadiness } from './undo-readiness.ts';
import type { UndoRequests } from './undo-requests.ts';
import { answerWithoutSession } from './without-session.ts';

/** Short enough to keep the idle peer connections open. */
const POLL_MS = 2_000;
/** The search for a standby that is down fails at least this often. */
const SEARCH_MS = 30_000;
const code = 'PROMOTE_INCONSISTENT';

/** Runs a failover's admission and planning, so that /status can say whether one would work. */
export class FailoverReadiness {
  readonly #context: ModeContext;
  readonly #controller: Controller;
  readonly #poll: Poll<SyncerError | undefined>;
  readonly #plans: PlanCache;
  readonly #undo: UndoReadiness;
  #peers: PeerClient | undefined;

  constructor(
    context: ModeContext,
    controller: Controller,
    undos: UndoRequests,
    undo: UndoReadiness,
  ) {
    this.#undo = undo;
    this.#context = context;
    this.#controller = controller;
    this.#plans = new PlanCache(() => undos.planFailover());
    this.#poll = new Poll({
      subject: () =>
        JSON.stringify([
          controller.state.undo,
          controller.direction?.protection?.hasBase,
          controller.rehearsals.outdated,
          // An erased standby can list the same members as before.
          controller.rehearsals.objection,
        ]),
      read: () => this.#inspect(),
      release: () => {
        this.#plans.clear();
        this.#peers?.[Symbol.dispose]();
        this.#peers = undefined;
      },
      intervalMs: POLL_MS,
    });
  }

  get status(): FailoverStatus {
    const { state, direction } = this.#controller;
    if (state.planning !== undefined) return undecided('another operation is just starting');
    const { result } = this.#poll;
    const refusal =
      this.#controller.refusalOf(state.undo ? 'fail-over' : 'promote') ??
      result?.error ??
      result?.value;
    if (refusal !== undefined) return blockedBy(refusal);
    if (state.undo?.isOwnUndo) return undecided('an undo has to end first');
    if (state.undo)
      return result ? CAN_FAIL_OVER : undecided('the standby has not been checked yet');
    if (direction?.opened !== undefined) {
      const message = describeFailoverBlocker(direction.opened.promotable.facts());
      return message === undefined ? CAN_FAIL_OVER : blockedBy({ code, message });
    }
    return answerWithoutSession(direction, this.#context.errors.recent, Date.now() - SEARCH_MS);
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }

  /** See `Mode.confirmFailover`. A frozen member's raft streams stay open, so each is asked. */
  async confirm(): Promise<void> {
    const { direction, store } = this.#controller;
    const cluster = direction?.opened?.session.cluster ?? direction?.ha?.passive?.cluster;
    const http = direction && cluster ? direction.parts.standbyPeers.http : await this.#openHttp();
    const members =
      cluster?.real.map(({ peerUrls }) => peerUrls) ??
      store.current.config.standbyPeers.map(url => [url]);
    const requests = members.map(urls => Promise.any(askPeers(http, urls)));
    const results = await mostSettled(requests, 0);
    const count = results.filter(({ status }) => status === 'fulfilled').length;
    if (count <= members.length / 2)
      throw new SyncerError('STANDBY_UNREACHABLE', `${count} of ${members.length} members respond`);
  }

  async #openHttp(): Promise<PeerHttp> {
    const { config, logger } = this.#controller.store.current;
    this.#peers ??= await openPeerClient(standbyPeerSettings(config), logger);
    return this.#peers.http;
  }

  async #inspect(): Promise<SyncerError | undefined> {
    await requireRoomForRecords(this.#context.config.dataDir.path);
    // A failover does not plan a running undo again, and nothing else may use the standby then.
    if (this.#controller.state.undo?.isOwnUndo !== false) return undefined;
    const inputs = `${await this.#readMembership()} ${this.#undo.blocker}`;
    return await this.#plans.refusalFor(inputs, performance.now());
  }

  /** Sums up which members respond, and what they list. They answer from memory, without a login. */
  async #readMembership(): Promise<string> {
    const { config } = this.#controller.store.current;
    const { values } = await collectResults(askPeers(await this.#openHttp(), config.standbyPeers));
    return values
      .flatMap(({ url, clusterId, members }) =>
        members.map(({ id, isLearner }) => `${url} ${clusterId} ${id} ${isLearner}`),
      )
      .sort()
      .join();
  }
}

const READY_MS = 60_000;
const REFUSED_MS = 15_000;

/** Keeps the outcome of a plan, which opens connections and logs in, while its inputs look the same. */
export class PlanCache {
  readonly #plan: () => Promise<unknown>;
  #last:
    | { readonly inputs: string; readonly refusal: SyncerError | undefined; readonly dueMs: number }
    | undefined;

  constructor(plan: () => Promise<unknown>) {
    this.#plan = plan;
  }

  /** @param inputs those that are cheap to read. The outcome expires because of the others. */
  async refusalFor(inputs: string, nowMs: number): Promise<SyncerError | undefined> {
    if (this.#last?.inputs === inputs && nowMs < this.#last.dueMs) return this.#last.refusal;
    const refusal = await this.#plan().then(
      () => undefined,
      error => toOperationError(error),
    );
    this.#last = { inputs, refusal, dueMs: nowMs + (refusal ? REFUSED_MS : READY_MS) };
    return refusal;
  }

  clear(): void {
    this.#last = undefined;
  }
}
