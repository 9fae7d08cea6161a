import { required } from '../../base/util/required.ts';
import { Poll } from '../../server/status/probes/poll.ts';
import { findDamage } from '../rehearsal/plan.ts';
import type { Controller } from './controller.ts';

/** Each poll logs in at every member. */
const POLL_MS = 5_000;

/** Checks a rehearsing standby, so that /status can name what only the operator can repair. */
export class UndoReadiness {
  readonly #controller: Controller;
  readonly #poll: Poll<string | undefined>;

  constructor(controller: Controller) {
    const { store, rehearsals } = controller;
    this.#controller = controller;
    this.#poll = new Poll({
      subject: () =>
        rehearsals.state?.kind === 'rehearsal' && rehearsals.state.step === undefined
          ? rehearsals.status?.started_at
          : undefined,
      read: () =>
        findDamage(store.current, required(store.record.undo?.promotion, 'the rehearsal')),
      intervalMs: POLL_MS,
    });
  }

  get blocker(): string | undefined {
    const { value, error } = this.#poll.result ?? {};
    return this.#controller.direction?.protection?.reserves.blocker ?? value ?? error?.message;
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }
}
