import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import {
  type Event,
  type Facts,
  isActive,
  isInElection,
  nextRole,
  type Role,
  type Transition,
} from './role.ts';

/** The events with which a role's work can end. */
export type Outcome = 'done' | 'promoted' | 'rehearsal-ended' | 'requested';

/** The I/O behind the roles. */
export interface RoleWork {
  /** Does what a role stands for. `notify` takes the events that occur in the meantime. */
  perform(role: Role, notify: (event: Event) => void): Promise<Outcome>;
  /** Makes `perform` end soon. */
  interrupt(): void;
  /** Finds out what a failure means, where that takes a request. It is called before `facts`. */
  investigate(error: SyncerError): Promise<void>;
  facts(): Facts;
  refuse(reason: NonNullable<Transition['refusal']>, cause: SyncerError | undefined): void;
  report(error: SyncerError): void;
  /** Closes the source's session, and gives up the leadership. */
  deactivate(): Promise<void>;
  leaveElection(): Promise<void>;
}

/** Mirror mode's one loop: it performs a role, decides the next one, and releases what that does not need. */
export class RoleLoop {
  readonly #work: RoleWork;
  #role: Role = { name: 'starting' };

  constructor(work: RoleWork) {
    this.#work = work;
  }

  get role(): Role {
    return this.#role;
  }

  /** Runs until the process is asked to stop, or rejects with the error that ends it. */
  async run(): Promise<void> {
    const work = this.#work;
    for (;;) {
      let thrown: unknown;
      const event = await work.perform(this.#role, this.#dispatch).then(
        (kind): Event => ({ kind }),
        async (reason: unknown): Promise<Event> => {
          thrown = reason;
          const error = toSyncerError(reason);
          await work.investigate(error);
          return { kind: 'failed', error };
        },
      );
      this.#dispatch(event);
      const role = this.#role;
      if (!isActive(role)) await work.deactivate();
      if (!isInElection(role)) await work.leaveElection();
      if (role.name !== 'stopped') continue;
      // The server recognizes a clean stop by the signal's own reason.
      if (role.cause !== undefined)
        throw event.kind === 'failed' && event.error === role.cause ? thrown : role.cause;
      return;
    }
  }

  readonly #dispatch = (event: Event): void => {
    const { role, refusal, report, interrupts } = nextRole(this.#role, event, this.#work.facts());
    this.#role = role;
    if (interrupts) this.#work.interrupt();
    if (report !== undefined) this.#work.report(report);
    if (refusal !== undefined)
      this.#work.refuse(refusal, event.kind === 'failed' ? event.error : undefined);
  };
}
