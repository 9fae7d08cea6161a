import type { Configuration } from '../../model/configuration.ts';

/** The part of the system that an error concerns. */
export type ErrorSubject =
  | 'request'
  | 'source'
  | 'learner'
  | 'destination'
  | 'connection'
  | 'local'
  | 'promotion';

export interface ErrorDescription {
  readonly about: ErrorSubject;
  readonly what: string;
  readonly why: string;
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
