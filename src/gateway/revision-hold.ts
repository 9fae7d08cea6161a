import { formatCount } from '../base/util/units.ts';
import { describeRelease } from '../clusters/primary/closed.ts';
import type { NamedPrimary } from '../clusters/primary/decide.ts';
import type { LastServed } from './memory.ts';

/*
 * A failover can only estimate how far the old primary has got, but the gateway has seen it. A
 * watcher that resumes above the new primary's revision gets neither events nor an error, so the
 * gateway holds its clients instead. Pure.
 */

/**
 * Returns why the clients must wait, if they must. Only their first move after a failover can be
 * held: any other record is lossless or has been confirmed, and a cluster that the gateway already
 * serves is compared with nothing.
 *
 * @param revision the new primary's; undefined while it cannot be read
 */
export function findRevisionHold(
  last: LastServed | undefined,
  named: NamedPrimary | undefined,
  revision: number | undefined,
): string | undefined {
  if (last === undefined || !named?.record.isFailover || named.primary === last.side)
    return undefined;
  if (revision !== undefined && revision >= last.revision) return undefined;
  const found =
    revision === undefined
      ? 'is not known to have reached that'
      : `is only at ${formatCount(revision)}`;
  return `it holds its clients, because it has seen revision ${formatCount(last.revision)} at the old primary, and the new one ${found}: ${describeRelease(named.record, ['revisions'])}`;
}
