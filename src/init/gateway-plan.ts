import { dirname, join, parse } from 'node:path';
import { GATEWAY_USER } from '../base/model/auth.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { GATEWAY_CONFIG, PACKAGED_CONFIG } from '../config/systemd.ts';
import { getsStandbyUser, isSharedDestination, STANDBY_USER } from './access-plan.ts';
import type { Identity } from './certificates.ts';
import type { Choice, Facts } from './facts.ts';
import { OPTION_PREFIXES, type Settings } from './request.ts';

/* Decides whether a new pair can have gateways, and their configuration and login. Pure. */

/** What a gateway has of its own. */
export interface GatewayFacts {
  readonly listenAddr: string;
  readonly metricsAddr?: string | undefined;
  readonly dataDir: string;
  readonly passwordFile: string;
  readonly identities: Readonly<Partial<Record<OptionPrefix, Identity>>>;
}

export type LoginFacts = Pick<Facts, 'config' | 'source' | 'dest'>;

/** For etcd-syncer.yaml, this is etcd-syncer.gateway.yaml. The packaged units have fixed names. */
export function gatewayFileOf(out: string): string {
  if (out === PACKAGED_CONFIG) return GATEWAY_CONFIG;
  return join(dirname(out), `${parse(out).name}.gateway.yaml`);
}

/** Returns why no gateway can work, as a clause. */
export function findGatewayObstacle(facts: Facts): string | undefined {
  const { destPrefix, noDestPrefix, prefix } = facts.config;
  if (noDestPrefix || (destPrefix !== undefined && destPrefix !== prefix.join()))
    return 'the keys have other names at the standby';
  const proxied = OPTION_PREFIXES.find(side =>
    facts[side].members.every(each => each.peerUrls.length === 0),
  );
  if (proxied === undefined) return undefined;
  return `--${proxied}-endpoints leads to a proxy, which hides whether its cluster is a standby. List the members' own client URLs to get one`;
}

/** Returns where the operator must create the gateway's user, and where the gateway logs in. */
export function gatewayLogins(
  facts: LoginFacts,
  mode: Config['mode'],
): Record<'created' | 'used', readonly OptionPrefix[]> {
  const { config, source, dest } = facts;
  const primary = source.isStandby ? 'dest' : (dest.promotion?.primary ?? 'source');
  const copied = { created: [primary], used: OPTION_PREFIXES } as const;
  if (mode === 'replica')
    return (source.isStandby ? dest : source).hasAuth ? copied : { created: [], used: [] };
  if (!(source.hasAuth && config.auth === 'replicate' && source.contents && dest.contents)) {
    const sides = OPTION_PREFIXES.filter(side => ({ source, dest })[side].hasAuth);
    return { created: sides, used: sides };
  }
  // Passwords cannot be copied to etcd 3.4. The source counts too, since a failback makes it the standby.
  const isOld = [source.contents, dest.contents].some(({ version }) => version.startsWith('3.4.'));
  // A shared standby gets only the users of the pair's keys.
  const isKept = isOld || isSharedDestination(facts) || config.destKeepUsers.includes(GATEWAY_USER);
  return isKept ? { created: OPTION_PREFIXES, used: OPTION_PREFIXES } : copied;
}

/** True if a mirror would overwrite the gateway's own user at the standby. */
export function mustKeepGatewayUser(facts: LoginFacts): boolean {
  const replacesUsers = facts.config.auth === 'replicate' && facts.source.contents !== undefined;
  return replacesUsers && gatewayLogins(facts, 'mirror').created.includes('dest');
}

export function loginChoice(sides: readonly OptionPrefix[], passwordFile: string): Choice {
  const logins = sides.map(side => ({
    [`${side}User`]: GATEWAY_USER,
    [`${side}PasswordFile`]: passwordFile,
  }));
  const reason = "A login that may read only etcd-syncer's own keys.";
  return { reason, settings: Object.assign({}, ...logins) };
}

/** The logins that a mirror must not copy between the clusters, also after a failback. */
export function chooseKeptUsers(facts: Facts): Choice[] {
  const { config } = facts;
  const keepsGateway = mustKeepGatewayUser(facts) && findGatewayObstacle(facts) === undefined;
  const kept = [
    ...(getsStandbyUser(facts) ? [STANDBY_USER] : []),
    ...(keepsGateway ? [GATEWAY_USER] : []),
  ];
  if (kept.length === 0) return [];
  const reason =
    'The standby has these logins of its own, so they are not copied in either direction.';
  return [
    { reason, settings: { destKeepUsers: [...new Set([...config.destKeepUsers, ...kept])] } },
  ];
}

/**
 * Returns the gateway's configuration, which has none of the service's passwords.
 *
 * @param service the settings in the service's file
 */
export function gatewayChoices(
  service: Settings,
  mode: Config['mode'],
  facts: Facts,
  { listenAddr, metricsAddr, dataDir, passwordFile, identities }: GatewayFacts,
): Choice[] {
  const { sourceEndpoints, destEndpoints, checkpointPrefix, prefix, excludePrefix } = service;
  const tls = OPTION_PREFIXES.map(side => ({
    [`${side}Cacert`]:
      facts.given[`${side}Cacert`] ?? identities[side]?.ca ?? service[`${side}Cacert`],
    [`${side}Cert`]: identities[side]?.cert ?? service[`${side}Cert`],
    [`${side}Key`]: identities[side]?.key ?? service[`${side}Key`],
  }));
  return [
    { reason: "The service's name, which labels the metrics.", settings: { name: service.name } },
    {
      reason: "As in the service's file. Leave these as they are when the clusters change roles.",
      settings: { mode, sourceEndpoints, destEndpoints, checkpointPrefix, prefix, excludePrefix },
    },
    {
      reason: "For the gateway's own reads. Clients present their own certificates.",
      settings: Object.assign({}, ...tls),
    },
    loginChoice(gatewayLogins(facts, mode).used, passwordFile),
    { reason: 'The address for applications.', settings: { listenAddr } },
    { reason: 'The address for Prometheus.', settings: { metricsAddr } },
    {
      reason: 'Where the gateway remembers which cluster is the primary.',
      settings: { dataDir },
    },
  ].flatMap(({ reason, settings }) => {
    const set = Object.entries(settings).filter(([, value]) => value !== undefined);
    return set.length === 0 ? [] : { reason, settings: Object.fromEntries(set) };
  });
}
