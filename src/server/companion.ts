import type { NamedPrimary } from '../clusters/primary/decide.ts';
import type { Mode, ModeContext } from './mode.ts';
import type { Offers } from './operations/api.ts';
import type { PairSituation } from './status/situation.ts';
import type { Status } from './status/status.ts';

/** What the server knows about the roles of the clusters, and of this instance. */
export interface PairFacts extends PairSituation {
  readonly ha: Status['ha'];
  readonly history: Status['history'];
  /** The winning primary record, once it has been read in this stage and fits it. */
  readonly named: NamedPrimary | undefined;
}

/** Work that follows the pair's primary beside a mode: the archive. The mode knows nothing of it. */
export interface Companion {
  readonly status: Pick<Status, 'archive' | 'history'>;
  /** The mode's operations, extended by the companion's part in them. */
  readonly operations: Offers;
  /** Returns at once. The data directory is locked, and the history is running. */
  start(): AsyncDisposable;
  /** Takes note that the operator has confirmed a restored or replaced primary. */
  followRestored(): Promise<void>;
}

export type CreateCompanion = (
  context: ModeContext,
  mode: Mode,
  facts: () => PairFacts,
) => Companion;
