import type { Configuration } from '../../model/configuration.ts';

/** The part of the system that an error concerns. */
export type ErrorSubject =
  | 'request'
  | 'source'
  | 'learner'
  | 'destination'
  | 'connection'
  | 'local'
  | 'history'
  | 'promotion';

export interface ErrorDescription {
  readonly about: ErrorSubject;
  readonly what: string;
  /** The possible causes, and any consequence that `what` leaves out. No internals. */
  readonly why: string;
  /**
   * `status` prints this without `what` and `why`. Start with the first step, give each alternative
   * its condition, say where to find each value, and say whether etcd-syncer needs a restart.
   */
  readonly action: string;
  /** Replaces `action` in configurations that need different advice. */
  readonly actionIn?: Readonly<Partial<Record<Configuration, string>>>;
  /**
   * What etcd-syncer does when the error occurs:
   * - retried: the error may be transient, so the operation is retried.
   * - stops: the request or command fails, or the process exits.
   * - reported: the error is reported, and work continues.
   */
  readonly effect: 'retried' | 'stops' | 'reported';
  /**
   * Replaces the standard wording of `effect` in `explain` and the reference page, for a code whose
   * effect depends on the command or the options. It does not change how the error is handled.
   */
  readonly effectText?: string;
  /**
   * A case in which the error has another effect than `effect`. It gets its own line, because
   * scripts/surface.ts reads the effect and the exit code from the Effect line.
   */
  readonly exception?: string;
  /** The configurations in which the error can occur. */
  readonly appliesTo: readonly Configuration[];
  /**
   * True for a mistake on the command line or in the configuration file. These have their own exit
   * code.
   */
  readonly isUsage?: boolean;
}

/** One section of the catalogue: the codes that share a subject. */
export type ErrorSection = Readonly<Record<string, Omit<ErrorDescription, 'about'>>>;
