import { printable } from '../../base/util/printable.ts';
import type { MemberTls } from './compare.ts';

/* Decides whether the TLS settings of the primary's clients would work at the standby. Pure. */

/** The texts have no full stop. */
export interface Rejection {
  readonly reason: string;
  readonly remedy: string;
}

/** `plain` means that neither cluster uses TLS. */
export type ClientTrust = Rejection | 'accepted' | 'plain' | 'unknown';

/** One thing that a client may rely on, and what to say if only the primary provides it. */
interface Need extends Rejection {
  readonly isMetBy: (member: MemberTls) => boolean | undefined;
}

const SAME_SCHEME = 'use TLS at both clusters, or at neither';
const TRUST_CLIENTS = "add the clients' CA to the standby's --trusted-ca-file";

export function assessClientTrust(
  primary: readonly MemberTls[],
  standby: readonly MemberTls[],
): ClientTrust {
  if (![...primary, ...standby].some(usesTls)) return 'plain';
  const unmet = needsOf(primary)
    .filter(({ isMetBy }) => primary.some(isMetBy))
    .filter(({ isMetBy }) => standby.some(member => isMetBy(member) === false))
    .filter((need, at, all) => need.remedy !== all[at - 1]?.remedy);
  if (unmet.length === 0)
    return primary.some(wasObserved) && standby.some(wasObserved) ? 'accepted' : 'unknown';
  const urls = standby
    .filter(member => unmet.some(({ isMetBy }) => isMetBy(member) === false))
    .map(({ url }) => url);
  const reasons = unmet.map(({ reason }) => reason).join(', and ');
  return {
    reason: printable(`the standby at ${urls.join(', ')} ${reasons}`),
    remedy: unmet.map(({ remedy }) => remedy).join(', and '),
  };
}

/** Needs with the same remedy are adjacent, and the most telling one is first. */
function needsOf(primary: readonly MemberTls[]): Need[] {
  const caFiles = primary.flatMap(({ isTrustedBy = {} }) => Object.keys(isTrustedBy));
  const issuers = primary.flatMap(({ clientAuthorities = [] }) => clientAuthorities);
  const certificates = primary.flatMap(({ accepts = {} }) => Object.keys(accepts));
  return [
    { isMetBy: usesTls, reason: 'does not use TLS', remedy: SAME_SCHEME },
    { isMetBy: member => !usesTls(member), reason: 'requires TLS', remedy: SAME_SCHEME },
    ...caFiles.map<Need>(file => ({
      isMetBy: ({ isTrustedBy }) => isTrustedBy?.[file],
      reason: `has a certificate that is not trusted by ${file}`,
      remedy:
        "issue the standby's server certificates from the primary's CA (which --dest-cacert must then trust)",
    })),
    {
      isMetBy: ({ acceptsAnonymous }) => acceptsAnonymous,
      reason: 'requires a client certificate',
      remedy: "set etcd's --client-cert-auth and --trusted-ca-file alike at both clusters",
    },
    ...issuers.map<Need>(issuer => ({
      isMetBy: ({ clientAuthorities }) => clientAuthorities?.includes(issuer),
      reason: `refuses certificates issued by ${issuer}`,
      remedy: TRUST_CLIENTS,
    })),
    ...certificates.map<Need>(certificate => ({
      isMetBy: ({ accepts }) => accepts?.[certificate],
      reason: `refuses ${certificate}`,
      remedy: TRUST_CLIENTS,
    })),
  ];
}

function usesTls({ url }: MemberTls): boolean {
  return url.startsWith('https:');
}

function wasObserved({ acceptsAnonymous, accepts = {}, isTrustedBy = {} }: MemberTls): boolean {
  const verdicts = [acceptsAnonymous, ...Object.values(accepts), ...Object.values(isTrustedBy)];
  return !verdicts.includes(undefined);
}
