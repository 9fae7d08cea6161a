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
  /**
   * retried: it may pass by itself, and is tried again. stops: what was asked for, or the process, ends with it.
   * reported: it goes on, and says so.
   */
  readonly effect: 'retried' | 'stops' | 'reported';
  /** The command line or its file is wrong: the exit code is another one. */
  readonly isUsage?: boolean;
}

/** A part of the catalogue, whose codes are about one thing. */
export type ErrorsOfSubject = Readonly<Record<string, Omit<ErrorDescription, 'about'>>>;
