/** Has no imports, because the status page shares this type. */
export interface InheritedLeasesStatus {
  /** How many are being kept alive. */
  readonly kept: number;
  /** How many have expired or been revoked at the standby first, if any. */
  readonly lost?: number | undefined;
  /** Why they may not follow the source. */
  readonly problem?: string | undefined;
}
