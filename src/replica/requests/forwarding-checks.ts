import { type Finding, notice, ok, warning } from '../../base/errors/finding.ts';
import type { Member } from '../../base/model/changes.ts';

type Members = readonly Pick<Member, 'peerUrls' | 'clientUrls'>[];

/** Says what forwarding grants at the source. */
export function checkForwarding(isOn: boolean, source: Members, standby: Members): Finding {
  const check = 'forwarding';
  if (!isOn) return ok(check, "off: the standby's clients cannot write to the primary");
  const weakness = findWeakerPort(source, standby);
  if (weakness !== undefined) return warning(check, 'STANDBY_FORWARDS', weakness);
  const text =
    "on: the primary trusts the standby's logins, so the standby's CAs and peer ports grant root at the primary";
  return notice(check, 'STANDBY_FORWARDS', text);
}

/** Describes a port of the standby through which forwarding bypasses the source's TLS. */
function findWeakerPort(source: Members, standby: Members): string | undefined {
  for (const kind of ['peerUrls', 'clientUrls'] as const) {
    const urls = source.flatMap(member => member[kind]);
    const open = standby.flatMap(member => member[kind]).find(isPlain);
    if (open !== undefined && urls.length > 0 && !urls.some(isPlain))
      return `${open} has no TLS, but forwarding lets it grant root at a cluster that has`;
  }
  return undefined;
}

function isPlain(url: string): boolean {
  return url.startsWith('http:');
}
