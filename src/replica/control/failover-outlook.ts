import type { ModeContext } from '../../server/mode.ts';
import {
  blockedBy,
  CAN_FAIL_OVER,
  type FailoverStatus,
  undecided,
} from '../../server/status/fields/failover-status.ts';
import type { HaStatus } from '../../server/status/fields/ha-status.ts';
import { Poll } from '../../server/status/probes/poll.ts';
import { requireRoomForRecords } from '../../storage/data-dir/write-check.ts';
import { describeFailoverBlocker } from '../promote/failover-blocker.ts';
import type { Controller } from './controller.ts';
import type { UndoRequests } from './undo-requests.ts';

const POLL_MS = 3_000;
/** The search for a standby that is down fails at least this often. */
const SEARCH_MS = 30_000;
const code = 'PROMOTE_INCONSISTENT';

/** Runs a failover's admission and planning, so that /status can say whether one would work. */
export class FailoverOutlook {
  readonly #context: ModeContext;
  readonly #controller: Controller;
  readonly #poll: Poll<unknown>;

  constructor(context: ModeContext, controller: Controller, undos: UndoRequests) {
    this.#context = context;
    this.#controller = controller;
    this.#poll = new Poll<unknown>({
      subject: () =>
        JSON.stringify([controller.state.undo, controller.direction?.protection?.hasBase]),
      // A failover does not plan a running undo again, and nothing else may use the standby then.
      read: () =>
        controller.state.undo?.isOwnUndo === false
          ? undos.planFailover()
          : requireRoomForRecords(context.config.dataDir.path),
      intervalMs: POLL_MS,
    });
  }

  get status(): FailoverStatus {
    const { state, direction } = this.#controller;
    if (state.planning !== undefined) return undecided('another operation is just starting');
    const { result } = this.#poll;
    const refusal =
      this.#controller.refusalOf(state.undo ? 'fail-over' : 'promote') ?? result?.error;
    if (refusal !== undefined) return blockedBy(refusal);
    if (state.undo?.isOwnUndo) return undecided('an undo has to end first');
    if (state.undo)
      return result ? CAN_FAIL_OVER : undecided('the standby has not been checked yet');
    if (direction?.opened !== undefined) {
      const message = describeFailoverBlocker(direction.opened.promotable);
      return message === undefined ? CAN_FAIL_OVER : blockedBy({ code, message });
    }
    if (direction?.role === 'passive' && direction.ha)
      return answerOfCandidate(direction.ha.status);
    if (direction?.needsSource)
      return blockedBy({ code, message: 'this instance has never replicated to the standby' });
    const failure = this.#context.errors.recent.findLast(
      error =>
        error.code === 'STANDBY_UNREACHABLE' && Date.now() - Date.parse(error.at) < SEARCH_MS,
    );
    return failure ? blockedBy(failure) : undecided('this instance is connecting to the standby');
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }
}

/** While no instance is active, the one that is asked to fail over takes over without the source. */
function answerOfCandidate({ blocker, standby }: HaStatus): FailoverStatus {
  if (blocker?.side === 'destination') return blockedBy(blocker);
  if (!standby?.confirmed)
    return blockedBy({ code, message: 'this instance has no data of the source yet' });
  return standby.lacks_entries
    ? undecided('this instance may lack entries that the standby needs')
    : CAN_FAIL_OVER;
}
