import type { HeldItem } from '../base/model/auth.ts';

/*
 * The ways in which a mirror's standby can be more open than its primary. Each is stored as a held
 * change, under a subject that names no user.
 */

export const EXPOSURE = {
  /** The primary has begun to require a login, and the standby does not. Keys wait. */
  enable: 'auth:enable',
  /** The standby accepts a password that the primary has withdrawn. Keys wait. */
  password: 'auth:password',
  /** The standby already serves protected keys without a login, so waiting would protect little. */
  open: 'auth:open',
} as const;

/** Its `what` is the problem and the remedy, separated by this. */
const SEPARATOR = ': ';

type Held = Pick<HeldItem, 'subject' | 'what'>;

export interface Exposure {
  readonly keysWait: boolean;
  /** A clause. */
  readonly problem: string;
  /** An instruction, which for waiting keys ends with the command that releases them. */
  readonly remedy: string;
}

export function exposureText(problem: string, remedy: string): string {
  return problem + SEPARATOR + remedy;
}

export function settleCommand(subject: string): string {
  return `\`etcd-syncer auth settle ${subject}\``;
}

export function isExposure({ subject }: Held): boolean {
  return Object.values<string>(EXPOSURE).includes(subject);
}

/** Returns the most serious one. */
export function findExposure(held: readonly Held[]): Exposure | undefined {
  const all = held.filter(isExposure);
  const item = all.find(({ subject }) => subject !== EXPOSURE.open) ?? all[0];
  if (item === undefined) return undefined;
  const at = item.what.lastIndexOf(SEPARATOR);
  const [problem, remedy] = [item.what.slice(0, at), item.what.slice(at + SEPARATOR.length)];
  if (item.subject === EXPOSURE.open) return { keysWait: false, problem, remedy };
  const settle = settleCommand(item.subject);
  const release = remedy.endsWith(settle) ? '' : `. To go on regardless, run ${settle}`;
  return { keysWait: true, problem, remedy: remedy + release };
}

/** Says why keys wait and what to do. Returns undefined if they do not. */
export function describeWait(held: readonly Held[]): string | undefined {
  const exposure = findExposure(held);
  return exposure?.keysWait
    ? `keys wait, because ${exposureText(exposure.problem, exposure.remedy)}`
    : undefined;
}
