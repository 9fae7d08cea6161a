import { readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorText, SyncerError, systemCode } from '../base/errors/errors.ts';
import { readAtMost } from '../base/util/read-at-most.ts';
import { loadConfig } from '../config/load.ts';
import { configFolders } from '../config/names.ts';
import type { Config } from '../config/options.ts';
import { isGatewayFile } from '../config/systemd.ts';
import { isWildcard } from '../config/values.ts';
import { portOf } from '../config/virtual-urls.ts';
import { overlap } from '../etcd/client/endpoint-url.ts';
import { gatewayFileOf } from './gateway-plan.ts';
import { isUntouchedSample } from './new-files.ts';

/* What the host's other configurations have reserved, whether or not they are running. */

/** Tells a configuration from the other YAML files that a folder may have. */
const SOURCE_KEY = /^source-(client-)?endpoints\s*:/m;
const MAX_BYTES = 1024 * 1024;

interface Neighbor {
  readonly path: string;
  readonly config: Config;
}

interface Unread {
  readonly path: string;
  readonly reason: string;
}

export interface Neighbors {
  readonly files: readonly Neighbor[];
  /** The files and folders that could not be read. */
  readonly unread: readonly Unread[];
}

/** Reads the configuration folders, and the folder of `out`. */
export function readNeighbors(out: string, environment: NodeJS.ProcessEnv): Neighbors {
  const unread: Unread[] = [];
  const attempt = <T>(path: string, read: () => T[]): T[] => {
    try {
      return read();
    } catch (error) {
      if (systemCode(error) !== 'ENOENT') unread.push({ path, reason: errorText(error) });
      return [];
    }
  };
  const files = [...new Set([...configFolders(environment), dirname(out)])]
    .flatMap(folder => attempt(folder, () => readdirSync(folder).map(name => join(folder, name))))
    .filter(path => /\.ya?ml$/.test(path) && path !== out && path !== gatewayFileOf(out))
    .flatMap(path =>
      attempt(path, () =>
        SOURCE_KEY.test(readAtMost(path, MAX_BYTES).toString()) && !isUntouchedSample(path)
          ? [{ path, config: loadConfig({ config: path }, {}) }]
          : [],
      ),
    );
  return { files, unread };
}

export function describeUnread({ path, reason }: Unread): string {
  return `Warning: could not read ${path}, so check that it has other ports and another data directory than this configuration (${reason}).`;
}

/** Ignores the addresses, since one may be a wildcard, or move to this host. */
export function portsOf({ path, config }: Neighbor): number[] {
  const { listenAddr, metricsAddr = [] } = config;
  return (isGatewayFile(path) ? [listenAddr, metricsAddr].flat() : listeners(config)).map(portOf);
}

/** Returns each host:port of a service. Forwarded writes arrive at the virtual members' ports. */
function listeners(config: Config): string[] {
  const { listenPeerUrls, standbyListenPeerUrls, switchoverListenPeerUrls } = config;
  const peers = [...listenPeerUrls, ...standbyListenPeerUrls, ...switchoverListenPeerUrls];
  const urls = config.source === 'raft' ? peers : [];
  return [config.httpListen, ...urls.map(url => url.replace(/^\w+:\/\//, ''))];
}

/** An address that the operator gave may be another name's, which `preflight` sees only while that one runs. */
export function refuseTakenAddress(own: Config, { files }: Neighbors): void {
  const collide = (a: string, b: string): boolean =>
    a === b || (portOf(a) === portOf(b) && [a, b].some(each => isWildcard(`http://${each}`)));
  for (const { path, config } of files) {
    if (config.name === own.name || isGatewayFile(path)) continue;
    const taken = listeners(own).find(a => listeners(config).some(b => collide(a, b)));
    if (taken === undefined) continue;
    const flag = taken === own.httpListen ? 'http-listen' : 'listen-peer-urls';
    const text = `${path} also listens on ${taken}, so only one of the two services could start: set --${flag} to another port`;
    throw new SyncerError('CONFIG_INVALID', text, { option: flag });
  }
}

/** Files with the same name may share these: they are instances of one pair, or one replaces the other. */
export function refuseShared(own: Config, { files }: Neighbors): void {
  for (const { path, config } of files) {
    if (config.name === own.name || isGatewayFile(path)) continue;
    const refuse = (flag: string, value: string, what = flag): never => {
      const text = `${value} is already the ${what} of ${path}, and two configurations cannot share it: set another --${flag}, or remove that file if it is no longer used`;
      throw new SyncerError('CONFIG_INVALID', text, { option: flag });
    };
    if (resolve(config.dataDir.path) === resolve(own.dataDir.path))
      refuse('data-dir', own.dataDir.path);
    const [archive, other] = [archiveOf(own), archiveOf(config)];
    if (archive && other && (archive.startsWith(other) || other.startsWith(archive))) {
      const text = `${own.archive} overlaps ${config.archive}, the archive of ${path}, so deleting or expiring one could damage the other: set --archive to a place beside it, or remove that file if it is no longer used`;
      throw new SyncerError('CONFIG_INVALID', text, { option: 'archive' });
    }
    const standby = own.destEndpoints.find(url => overlap([url], config.destEndpoints));
    if (standby !== undefined && [own, config].some(takesAllKeys))
      refuse('dest-endpoints', standby, 'standby');
  }
}

/** Ends with a slash, so that it is a prefix only of the archives inside it. */
function archiveOf({ archive, archiveEndpoint }: Config): string | undefined {
  if (archive === undefined) return undefined;
  const place = archive.includes('://') ? `${archiveEndpoint} ${archive}` : resolve(archive);
  return place.replace(/\/*$/, '/');
}

/** Whether two parts of a standby collide is decided there, from the pairs' checkpoints. */
function takesAllKeys({ prefix, excludePrefix, destPrefix }: Config): boolean {
  return prefix.length === 0 && excludePrefix.length === 0 && destPrefix === undefined;
}
