import { required } from '../../base/util/required.ts';
import { Poll } from '../../server/status/probes/poll.ts';
import { findDamage, warnOfRestarts } from '../rehearsal/plan.ts';
import type { Controller } from './controller.ts';

/** Each poll logs in at every member. */
const POLL_MS = 5_000;

interface Findings {
  readonly blocker: string | undefined;
  readonly restarts: string | undefined;
}

/** Checks a rehearsing standby, so that /status can name what only the operator can repair. */
export class UndoReadiness {
  readonly #controller: Controller;
  readonly #poll: Poll<Findings>;

  constructor(controller: Controller) {
    const { store, rehearsals } = controller;
    this.#controller = controller;
    this.#poll = new Poll({
      subject: () =>
        rehearsals.state?.kind === 'rehearsal' && rehearsals.state.step === undefined
          ? rehearsals.status?.started_at
          : undefined,
      read: async () => {
        const promotion = required(store.record.undo?.promotion, 'the rehearsal');
        const blocker = await findDamage(store.current, promotion);
        // Whatever keeps a failover from shrinking a member also blocks the undo.
        return { blocker, restarts: blocker && (await warnOfRestarts(store.current, promotion)) };
      },
      intervalMs: POLL_MS,
    });
  }

  get blocker(): string | undefined {
    const { value, error } = this.#poll.result ?? {};
    return (
      this.#controller.direction?.protection?.reserves.blocker ?? value?.blocker ?? error?.message
    );
  }

  get failoverWarning(): string | undefined {
    return this.#poll.result?.value?.restarts;
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }
}
