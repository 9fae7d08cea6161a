import type { ModelCluster } from '../etcd/cluster.ts';

/* What the clients tell the judge. */

/** undefined for a key that does not exist. */
export type Value = string | undefined;

export interface Write {
  readonly cluster: ModelCluster;
  readonly changes: ReadonlyMap<string, Value>;
  readonly sentMs: number;
}

/** The primary's acknowledgement of a write to one key. */
export interface Receipt {
  readonly value: Value;
  readonly revision: number;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

/** Makes a key or a value fit for one line. */
export function shown(text: Value): string {
  if (text === undefined) return 'nothing';
  return text.slice(0, 40).replaceAll(/[^ -~]/g, char => `\\x${char.charCodeAt(0).toString(16)}`);
}
