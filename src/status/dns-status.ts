import type { NameProblem } from '../base/net/resolver.ts';

/** Describes one entry of `dns` in /status. */
export function describeNameProblem({ name, reason, addresses }: NameProblem): string {
  const fallback = addresses.length === 0 ? '' : `, so ${addresses.join(', ')} is still used`;
  return `the DNS look-up of ${name} failed (${reason})${fallback}`;
}
