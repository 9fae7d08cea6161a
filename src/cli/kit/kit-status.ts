import { collectFindings, type Finding } from '../../base/errors/finding.ts';
import type { Side } from '../../base/model/side.ts';
import { reach, tcpAddressOf } from '../../base/net/reach.ts';
import type { Context } from '../../config/context.ts';
import { checkLocalCertificates } from '../../preflight/certificate-expiry.ts';
import type { Answer } from '../../server/status/overview/types.ts';
import { SYMBOLS } from '../../server/status/text/overview-text.ts';
import { hang, paint, type Terminal, wrap } from '../../server/status/text/text-layout.ts';
import { modeOf } from '../modes.ts';
import { assessKit, type KitStatus } from './assess-kit.ts';

/* `status` and `preflight` with an emergency kit. They need no service, and change nothing. */

/** The width of the labels. */
const INDENT = 16;

/** Checks everything that `promote --standby-only` depends on. */
export async function checkKit(context: Context): Promise<Finding[]> {
  const { config } = context;
  return [
    ...(await collectFindings('our certificates', () => checkLocalCertificates(config))),
    ...(await modeOf(config).checkStandbyAccess(context)),
  ];
}

export async function readKitStatus(context: Context, signal: AbortSignal): Promise<KitStatus> {
  const { source, sourceEndpoints, sourcePeers, destEndpoints, standbyPeers } = context.config;
  const [pair, findings, deadAtSource, deadAtDestination] = await Promise.all([
    modeOf(context.config).readPair(context, signal),
    checkKit(context),
    findDead([...sourceEndpoints, ...sourcePeers]),
    findDead([...destEndpoints, ...standbyPeers]),
  ]);
  const nameOf = (side: Side, ...lists: (readonly string[])[]): string =>
    [pair[side].memberUrls.flat(), ...lists]
      .find(urls => urls.length > 0)
      ?.toSorted()
      .join(', ') ?? `the ${side}`;
  const names = {
    source:
      source === 'zookeeper'
        ? 'ZooKeeper, which the kit does not read'
        : nameOf('source', sourceEndpoints, sourcePeers),
    destination: nameOf('destination', destEndpoints, standbyPeers),
  };
  const deadUrls = { source: deadAtSource, destination: deadAtDestination };
  const endpoints = { source: sourceEndpoints, destination: destEndpoints };
  return assessKit({ pair, names, endpoints, deadUrls, findings });
}

async function findDead(urls: readonly string[]): Promise<string[]> {
  const results = await Promise.all(urls.map(url => reach(tcpAddressOf(url))));
  return urls.filter((_, i) => results[i] !== 'open');
}

export function formatKitStatus({ kit, verdict }: KitStatus, terminal: Terminal): string {
  const row = (label: string, { state, text, detail }: Answer): string[] =>
    hang(label.padEnd(INDENT), INDENT, [
      ...wrap(text, INDENT, terminal).map(line => paint(line, state, terminal)),
      ...wrap(detail, INDENT, terminal),
    ]);
  const { state, code, text, action } = verdict;
  const headline = wrap(code && state !== 'good' ? `${text} (${code})` : text, 2, terminal);
  return [
    ...row('Primary', kit.primary),
    ...row('Standby', kit.standby),
    ...row('Can fail over', kit.failover),
    '',
    ...hang(`${SYMBOLS[state]} `, 2, headline).map(line => paint(line, state, terminal)),
    '',
    ...hang('', 2, wrap(`What to do: ${action}`, 2, terminal)),
  ].join('\n');
}
