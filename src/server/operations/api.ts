import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import type { UndoPlan } from '../../promotion/undo.ts';
import type { UndoStatus } from '../../status/rehearsal-status.ts';
import type {
  FailbackStatus,
  SwitchoverCheck,
  SwitchoverStatus,
} from '../../status/switchover-status.ts';

/* The operations that a mode can offer, and the paths to which commands post them. */

export const OFFER_PATH = '/v1/operations';

export const UNDO_PATHS = {
  check: '/v1/promote/undo/check',
  begin: '/v1/promote/undo',
  confirm: '/v1/promote/undo/confirm',
} as const;

export const FAILBACK_PATHS = {
  check: '/v1/failback/check',
  begin: '/v1/failback',
  abort: '/v1/failback/abort',
} as const;

export const SWITCHOVER_PATHS = {
  check: '/v1/switchover/check',
  begin: '/v1/switchover',
  abort: '/v1/switchover/abort',
  force: '/v1/switchover/force',
} as const;

export const RESYNC_PATH = '/v1/resync';

export interface UndoApi {
  /** Changes nothing. Returns undefined if the standby is not promoted. */
  check(): Promise<UndoPlan | undefined>;
  /**
   * Starts an undo or joins the one in progress, and returns once it is recorded.
   *
   * @param overwrite the cluster whose writes the caller has agreed to discard
   * @param isConfirmed true if that holds even if the cluster does not prove that it is in the rehearsal
   * @param isRehearsal true if the caller has agreed only to end a rehearsal
   */
  begin(
    overwrite: bigint,
    isConfirmed: boolean,
    isRehearsal?: boolean,
  ): Promise<UndoStatus | undefined>;
  /** `rehearse --confirm-cleanup`. Returns false if there is nothing to confirm. */
  confirmCleanup(): Promise<boolean>;
}

/** What every mode's plan of a failback has. The route passes on a mode's further fields. */
export interface FailbackPlan {
  readonly old_source: { readonly cluster_id: string; readonly client_urls: readonly string[] };
  readonly promoted: FailbackPlan['old_source'];
  /** The reasons why it cannot start; empty if it can. */
  readonly blockers: readonly string[];
}

/** The methods throw FAILBACK_REFUSED or FAILBACK_UNDER_WAY. */
export interface FailbackApi {
  readonly status: FailbackStatus | undefined;
  /** Plans a failback without changing anything. */
  check(commonRevision: number | undefined): Promise<FailbackPlan>;
  /**
   * Starts a failback, and returns once it is recorded.
   *
   * @param overwrite the cluster that the caller has agreed to overwrite
   * @param isPrepared true if the caller has not asked anyone, because the plan was `already_prepared`
   */
  begin(overwrite: bigint, commonRevision: number | undefined, isPrepared: boolean): Promise<void>;
  /**
   * Starts releasing the old source, and resolves once a restart would continue with that. Throws
   * DATA_DIR if the rollback has started but is not recorded.
   */
  abort(): Promise<void>;
}

/** The methods throw SWITCHOVER_REFUSED or SWITCHOVER_UNDER_WAY. */
export interface SwitchoverApi {
  readonly status: SwitchoverStatus;
  /** Plans a switchover without changing anything. */
  check(): Promise<SwitchoverCheck>;
  /**
   * Starts a switchover, and returns without waiting for it.
   *
   * @param from the cluster that the caller takes for the source, so that a repeated request does
   *   not switch back
   */
  begin(from: bigint): Promise<void>;
  /** Starts the rollback. */
  abort(): Promise<void>;
  /** Completes a switchover whose source died after it was fenced. */
  force(): void;
}

export interface ResyncRequest {
  readonly dryRun: boolean;
  readonly isForced: boolean;
  /** --cluster-id: the destination's ID, with which the operator overrules its other owners. */
  readonly destinationId: bigint | undefined;
}

/** Also the output of `resync --json`. */
export interface ResyncReport {
  /** The source's. */
  readonly cluster_id: string;
  readonly source_revision?: number | undefined;
  /** The evidence that a resync is needed. */
  readonly reason: string;
  /** What the standby's checkpoint said before; absent if it had none. */
  readonly standby?:
    | {
        readonly cluster_id: string;
        readonly revision: number;
        readonly awaits_comparison: boolean;
      }
    | undefined;
  /** Set if only the archive or the history needed the resync. */
  readonly standby_unchanged?: true;
  readonly dry_run: boolean;
  /** True if nothing was changed, because an earlier resync is still pending. */
  readonly asked_before: boolean;
}

export interface ResyncApi {
  /** Returns once the standby has the request. Replication then carries out the comparison. */
  request(request: ResyncRequest): Promise<ResyncReport>;
}

interface Apis {
  readonly undo: UndoApi;
  readonly failback: FailbackApi;
  readonly switchover: SwitchoverApi;
  readonly resync: ResyncApi;
}

export type OperationName = keyof Apis;

/** For each operation, its requests. A mode that does not offer it omits it, or gives the reason. */
export type Offers = { readonly [Name in OperationName]?: Apis[Name] | string };

/** The response at `OFFER_PATH`, from which a command learns whether it can leave its work to this process. */
export interface Offer {
  readonly offered: readonly string[];
  /** See `hashOptions`. */
  readonly options_hash: string;
}

const REFUSALS: Readonly<Record<OperationName, ErrorCode>> = {
  undo: 'ADOPTION_REFUSED',
  failback: 'FAILBACK_REFUSED',
  switchover: 'SWITCHOVER_REFUSED',
  resync: 'CONFIG_INVALID',
};

/** Returns the operation's requests, or throws why the mode does not offer it. */
export function requireOffered<Name extends OperationName>(offers: Offers, name: Name): Apis[Name] {
  const offer = offers[name] ?? `this mode offers no ${name}`;
  if (typeof offer === 'string') throw new SyncerError(REFUSALS[name], offer);
  return offer as Apis[Name];
}
