import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../base/model/changes.ts';
import { withSeedingProgress } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { KeyContent } from '../../etcd/paging/page-cursor.ts';
import { saveAuth, tryReadUsers } from './auth/save-auth.ts';
import type { ConfirmedState } from './leases/lease-recovery.ts';
import type { DestinationParts } from './parts.ts';
import { KeySave } from './seeding/key-save.ts';
import { REPAIRED } from './seeding/save-reason.ts';
import { startOfFullComparison } from './validate-checkpoint.ts';

/** Replication pauses meanwhile, and the command waits a minute for the whole request. */
const READ_USERS_MS = 30_000;

/** Saves what a repair replaces (invariant 34). All requests of one command share it, and so one folder. */
export class RepairSave {
  /** The state that the repair writes. */
  readonly state: ConfirmedState;
  readonly #parts: DestinationParts;
  readonly #save: KeySave;
  #users: Promise<AuthState['users'] | undefined> | undefined;

  constructor(parts: DestinationParts, checkpoint: Checkpoint, state: ConfirmedState) {
    this.state = state;
    this.#parts = parts;
    // As in a comparison that reads the destination, a difference says nothing about the source's history.
    const stage = withSeedingProgress(checkpoint.stage, startOfFullComparison(checkpoint));
    this.#save = new KeySave(parts, {
      checkpoint: { ...checkpoint, stage },
      data: state,
      replicated: undefined,
      reason: REPAIRED,
    });
  }

  /** undefined until something has been saved. */
  get folder(): string | undefined {
    return this.#save.folder;
  }

  addKey(key: ByteString, previous: KeyContent): void {
    this.#save.add(key, previous);
  }

  /** See `KeySave.flush`. */
  async flush(): Promise<void> {
    await this.#save.flush();
  }

  /** A client may have changed any password, so the state's hashes do not stand for the destination's. */
  async saveAuth(
    existing: AuthState,
    changes: readonly AuthMutation[],
    isKept: (subject: string) => boolean,
  ): Promise<void> {
    const readUsers = () =>
      (this.#users ??= tryReadUsers(this.#parts, AbortSignal.timeout(READ_USERS_MS)));
    await saveAuth(existing, changes, isKept, {
      save: this.#save,
      replicated: undefined,
      readUsers,
    });
  }

  /** Completes the summary at the end of a request. The next request can add more. */
  async finish(): Promise<void> {
    await this.#save.finish();
  }
}
