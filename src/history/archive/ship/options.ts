import type { ErrorLog } from '../../../base/errors/error-log.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Evidence } from '../../../storage/data-dir/evidence-file.ts';
import type { RunJob } from '../../record/base-jobs.ts';
import type { HistoryRecorder } from '../../record/recorder.ts';
import type { Store } from '../stores/store.ts';

export interface ActiveRole {
  readonly kind: 'active';
  /** The primary's cluster ID; undefined if it is unknown. */
  readonly primary: bigint | undefined;
  /** The clusters of which the primary is a proven successor. */
  readonly predecessors: readonly bigint[];
  /** The revision that a watch has recorded. Its entries' indexes cannot show that a cluster went back. */
  readonly revision?: number | undefined;
  /** Set if no election has chosen this process. It then takes over only from a silent writer. */
  readonly defers?: true | undefined;
}

export type ShipperRole = ActiveRole | { readonly kind: 'passive' };

/** The operator's permission to follow a primary that was restored or replaced. */
export interface Consent {
  /** Returns undefined if there is none. */
  givenMs(): Promise<number | undefined>;
  revoke(): Promise<void>;
}

export interface ShipperOptions {
  readonly store: Store;
  /** The folder of the local history. */
  readonly root: string;
  readonly spoolDir: string;
  /** None for an unencrypted archive. */
  readonly recipients: readonly string[];
  readonly intervalMs: number;
  readonly role: () => ShipperRole;
  readonly consent: Consent;
  /** A recent slice that this data directory has stored, by which a vanished archive is noticed. */
  readonly stored: Evidence<{ readonly url: string; readonly number: number }>;
  readonly history: Pick<HistoryRecorder, 'downloadBase' | 'sourceTimeMs'>;
  readonly runJob: RunJob;
  readonly logger: Logger;
  readonly errors: Pick<ErrorLog, 'report'>;
}
