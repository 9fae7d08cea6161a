/** The data that a standby had before the service replaced it. */
export interface SaveStatus {
  readonly folder: string;
  /** A `catch-up` expires. An `overwrite` stays until the operator deletes it. */
  readonly kind: 'catch-up' | 'overwrite';
  /** ISO 8601. */
  readonly saved_at: string;
  readonly bytes: number;
  /** Why an `overwrite` is kept. */
  readonly reason?: string | undefined;
  /** Set if no operator has asked for the overwrite, and the primary may lack the saved writes. */
  readonly may_be_newer?: true | undefined;
  /** The users and roles that were changed or deleted. The folder's auth.jsonl has them as they were. */
  readonly replaced_auth?:
    | { readonly users: readonly string[]; readonly roles: readonly string[] }
    | undefined;
  /** The command that shows how the saved writes would be put back. */
  readonly undo: { readonly action: 'run'; readonly args: readonly string[] };
}
