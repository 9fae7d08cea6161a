import { basename, dirname } from 'node:path';
import { describeExpiry, expiresSoon } from '../../base/tls/certificate-expiry.ts';
import { keyNameOf } from '../../base/tls/pki-folder.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Unsigned } from '../../init/certificates.ts';
import type { Facts } from '../../init/facts.ts';
import type { Renewal } from '../../init/renew.ts';
import { OPTION_PREFIXES, SIDE_NAMES } from '../../init/request.ts';
import type { Step } from './init-steps.ts';

/* What `init` prints about certificates. */

export function describeIdentities(identities: Facts['identities']): string[] {
  const lines = Object.values(identities).map(({ ca, cert, key, request }) =>
    request === undefined
      ? `It uses ${cert}, ${key} and ${ca}, which must stay in place.`
      : `The certificates in ${dirname(cert)} work without the PKI folders. Before they expire, repeat this command with --renew.`,
  );
  return [...new Set(lines)];
}

export function describePeerIdentities(identities: Facts['identities']): string[] {
  return OPTION_PREFIXES.flatMap(side => {
    const peer = identities[`${side}-peer`];
    if (peer?.request === undefined) return [];
    return `The ${SIDE_NAMES[side]}'s peer ports need another CA, key type or name, so they get ${basename(peer.cert)}. It may carry a member's name: protect its key like a member's.`;
  });
}

export function signingCommands(unsigned: readonly Unsigned[]): string[] {
  return unsigned.flatMap(({ side, ca, request, cert }) => {
    const caKey = keyNameOf(basename(ca));
    return [
      `Have the ${SIDE_NAMES[side]}'s CA sign this request, keeping its extensions. With OpenSSL 3, beside ${caKey}:`,
      `  openssl x509 -req -CA ${basename(ca)} -CAkey ${caKey} -days 365 -copy_extensions copy -in ${shellQuote(request)} -out ${shellQuote(cert)}`,
    ];
  });
}

export function signingSteps(unsigned: readonly Unsigned[]): Step[] {
  if (unsigned.length === 0) return [];
  return [
    ...unsigned.map(request => signingCommands([request])),
    ['Put each certificate at its -out path on this host, and repeat this command.'],
  ];
}

/** A renewal is done if it leaves no request to sign, and no renewed certificate about to expire. */
export function describeRenewal(
  { renewed, unsigned, expiries, kit, kitFiles = [], hasSetPassword }: Renewal,
  nowMs: number,
): { readonly lines: readonly string[]; readonly isDone: boolean } {
  const lines = expiries.map(
    each =>
      `${renewed.includes(each.location) ? 'Renewed' : 'Not renewed'}: ${describeExpiry(each, nowMs)}.`,
  );
  if (renewed.length > 0)
    lines.push(
      "A running etcd-syncer or gateway loads them within seconds. Copy the gateway's files to its other hosts again.",
    );
  if (expiries.length === 0)
    lines.push('No certificate was renewed. That needs --source-pki or --dest-pki.');
  if (hasSetPassword) lines.push('Set the new password at the standby too.');
  if (kit !== undefined)
    lines.push(
      kitFiles.length > 0
        ? `Updated the emergency kit in ${kit.folder}. Copy it to its hosts at both sites, and test it there.`
        : `The emergency kit in ${kit.folder} is up to date.`,
    );
  const isShort = expiries.some(
    each => renewed.includes(each.location) && expiresSoon(each, nowMs),
  );
  if (isShort)
    lines.push(
      "A renewed certificate still expires soon. If its CA does too, renew the CA's certificate, and repeat this command.",
    );
  return { lines, isDone: !isShort && unsigned.length === 0 };
}
