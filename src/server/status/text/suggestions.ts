import { completeEtcdctl } from '../../../clusters/etcdctl-commands.ts';
import type { Config } from '../../../config/options.ts';
import { completeArguments, completeCommands } from '../../../config/suggestions.ts';
import type { MemberList } from '../../../status/member-list.ts';
import { isReversedIn, type Status } from '../status.ts';

/** The fields that hold names from the clusters, which must stay as they are. */
const NAME_FIELDS: ReadonlySet<string> = new Set(['subject', 'name', 'key']);
/** A member can advertise any text as its URL. */
const PLAIN_URL = /^https?:\/\/[\w.:[\]-]+$/;

type Clusters = Pick<Status, 'direction' | 'switchover' | 'member_lists'>;

/** Completes every command that the status suggests, so that it works as printed on this host. */
export function withCompleteCommands<T extends Pick<Status, 'last_errors'> & Clusters>(
  status: T,
  given: Config,
): T {
  const isReversed = isReversedIn(status);
  const { source, destination } = status.member_lists ?? {};
  const config = {
    ...given,
    sourceEndpoints: clientUrls(given.sourceEndpoints, isReversed ? destination : source),
    destEndpoints: clientUrls(given.destEndpoints, isReversed ? source : destination),
  };
  const complete = (value: unknown): unknown => {
    if (typeof value === 'string') {
      if (!value.includes('`')) return value;
      return completeEtcdctl(completeCommands(value, config.serviceFlags), config, isReversed);
    }
    if (Array.isArray(value)) return value.map(complete);
    if (typeof value !== 'object' || value === null) return value;
    if ('action' in value && 'args' in value && value.action === 'run')
      return { ...value, args: completeArguments(value.args as string[], config.serviceFlags) };
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [
        name,
        NAME_FIELDS.has(name) ? field : complete(field),
      ]),
    );
  };
  return complete(status) as T;
}

/** A cluster that is configured by its peer URLs alone is reached at the URLs that it advertises. */
function clientUrls(configured: string[], list: MemberList | undefined): string[] {
  if (configured.length > 0) return configured;
  return (list?.members ?? []).flatMap(({ url = '' }) => (PLAIN_URL.test(url) ? url : []));
}
