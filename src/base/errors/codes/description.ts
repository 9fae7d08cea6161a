import type { Configuration } from '../../model/configuration.ts';

/** The subjects of errors; each has a file of its codes in this folder. */
export type ErrorSubject =
  | 'request'
  | 'source'
  | 'seat'
  | 'destination'
  | 'connection'
  | 'local'
  | 'promotion';

export interface ErrorDescription {
  readonly about: ErrorSubject;
  readonly what: string;
  readonly why: string;
  readonly action: string;
  /** Replaces `action` in the configurations where that does not apply. */
  readonly actionIn?: Readonly<Partial<Record<Configuration, string>>>;
  /**
   * retried: it may pass by itself, and is tried again. stops: what was asked for, or the process, ends with it.
   * reported: it goes on, and says so.
   */
  readonly effect: 'retried' | 'stops' | 'reported';
  /** The configurations in which the error can occur. */
  readonly appliesTo: readonly Configuration[];
  /** True when the command line or the configuration file is wrong, which has an exit code of its own. */
  readonly isUsage?: boolean;
}

/** A part of the catalogue, whose codes are about one thing. */
export type ErrorsOfSubject = Readonly<Record<string, Omit<ErrorDescription, 'about'>>>;
