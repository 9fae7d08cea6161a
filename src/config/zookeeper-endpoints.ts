import { isIPv6 } from 'node:net';
import { SyncerError } from '../base/errors/errors.ts';
import type { RawSetting } from './config-file.ts';
import type { ReplicationConfig } from './options/replication.ts';

/** The two options that name ZooKeeper servers, each with its usual port. */
const DEFAULT_PORTS = { 'source-endpoints': 2888, 'source-client-endpoints': 2181 } as const;

export type ZooKeeperFlag = keyof typeof DEFAULT_PORTS;

type Prefixes = Pick<ReplicationConfig, 'prefix' | 'excludePrefix' | 'destPrefix' | 'noDestPrefix'>;

const HOST = String.raw`\[[^\]]+\]|[^\s:;|[\]]+`;
const ADDRESS = new RegExp(String.raw`^(?<host>${HOST})(?::(?<port>\d+))?$`);
/** A server in zoo.cfg: `server.1=host:2888:3888:participant;0.0.0.0:2181`. Only the host and two ports are required. */
const SERVER_LINE = new RegExp(
  String.raw`^(?:server\.\d+=)?(?<host>${HOST}):(?<port>\d+):\d+(?::(?:participant|observer))?` +
    String.raw`(?:;(?:(?<clientHost>${HOST}):)?(?<clientPort>\d+))?$`,
  'i',
);
const WILDCARDS = ['0.0.0.0', '[::]'];

export function isZooKeeperFlag(flag: string): flag is ZooKeeperFlag {
  return Object.hasOwn(DEFAULT_PORTS, flag);
}

/**
 * Converts connect strings, Dubbo registry URLs and server lines of zoo.cfg to `[http(s)://]host:port`. Values that are
 * not text are left for the option's schema to refuse.
 *
 * @param prefixes used to spell out the options that replace a chroot
 */
export function normalizeZooKeeperEndpoints(
  flag: ZooKeeperFlag,
  given: RawSetting,
  prefixes: Prefixes,
): RawSetting {
  const { value, from } = given;
  const items: unknown[] = [value].flat();
  if (!items.every(item => typeof item === 'string')) return given;
  const invalid = (reason: string): SyncerError =>
    new SyncerError('CONFIG_INVALID', `${from}: ${flag} ${reason}`, { option: flag, from });
  const text = items.join();
  // Checked first, because the other messages quote the value.
  if (/@|[?&](username|password)=/i.test(text)) {
    throw invalid('must not contain credentials: use --source-user and --source-password-file');
  }
  const servers = expandBackups(text)
    .split(/[\s,]+/)
    .filter(server => server !== '')
    .map(splitUrl);
  const endpoints = servers.map(
    ({ scheme, address }) => scheme + hostAndPort(flag, scheme, address, invalid),
  );
  const chroot = servers.find(({ path }) => path !== '')?.path;
  if (chroot !== undefined) {
    const options = [`--${flag}=${endpoints.join()}`, ...chrootOptions(chroot, prefixes)];
    throw invalid(`does not take a chroot (${chroot}). Use: ${options.join(' ')}`);
  }
  return { ...given, value: endpoints };
}

/** Turns Dubbo's `a:2181?timeout=3000&backup=b:2181,c:2181` into a plain list. Other parameters configure Dubbo only. */
function expandBackups(text: string): string {
  return text.replaceAll(/\?(.*?)(?=,\s*\w+:\/\/|$)/gs, (_, query: string) => {
    const backups = new URLSearchParams(query).getAll('backup');
    // A comma after any other parameter starts the next server of the list.
    const last = query.slice(query.lastIndexOf('&') + 1);
    const following = last.startsWith('backup=') ? [] : last.split(',').slice(1);
    return ['', ...backups, ...following].join();
  });
}

function splitUrl(server: string): { scheme: string; address: string; path: string } {
  const [, scheme = '', address = '', path = ''] =
    /^(?:zookeeper:\/\/|zk:\/\/|(https?:\/\/))?([^/]*)(.*)$/is.exec(server) ?? [];
  // An unknown scheme must not be mistaken for a host with a chroot.
  if (address.endsWith(':') && path.startsWith('//')) return { scheme, address: server, path: '' };
  return { scheme: scheme.toLowerCase(), address, path: path.replace(/\/+$/, '') };
}

function hostAndPort(
  flag: ZooKeeperFlag,
  scheme: string,
  address: string,
  invalid: (reason: string) => SyncerError,
): string {
  const defaultPort = DEFAULT_PORTS[flag];
  const plain = ADDRESS.exec(address)?.groups;
  if (plain !== undefined) {
    // `https://host` means port 443 as in any URL: TLS gateways listen there.
    return `${plain.host}:${plain.port ?? (scheme === 'https://' ? 443 : defaultPort)}`;
  }
  const line = SERVER_LINE.exec(address)?.groups;
  if (line !== undefined) {
    const { host, port, clientHost, clientPort } = line;
    if (flag === 'source-endpoints') return `${host}:${port}`;
    if (clientPort === undefined) {
      throw invalid(
        `needs client ports, but "${address}" has only the quorum and election ports. Use --${flag}=${host}:${defaultPort}, or --source-endpoints=${host}:${port}`,
      );
    }
    const hasClientHost = clientHost !== undefined && !WILDCARDS.includes(clientHost);
    return `${hasClientHost ? clientHost : host}:${clientPort}`;
  }
  // Without brackets, the last group of an IPv6 address cannot be told from a port.
  const [, ipv6 = address, port = defaultPort] = /^(.*[^:]):(\d{4,5})$/.exec(address) ?? [];
  if (isIPv6(ipv6)) throw invalid(`needs brackets around an IPv6 address: [${ipv6}]:${port}`);
  if (isIPv6(address))
    throw invalid(`needs brackets around an IPv6 address: [${address}]:${defaultPort}`);
  throw invalid(`must be a list such as zk1:${defaultPort},zk2:${defaultPort}, not "${address}"`);
}

/**
 * A chroot in a connect string is not supported. Returns the prefix options that have the same
 * effect: they select the nodes under the chroot and strip it from their names.
 */
function chrootOptions(
  chroot: string,
  { prefix, excludePrefix, destPrefix, noDestPrefix }: Prefixes,
): string[] {
  const rebased = (paths: readonly string[]): string =>
    paths.map(path => chroot + (/^\/*$/.test(path) ? '' : path.replace(/^\/*/, '/'))).join();
  const [first = '/', ...others] = prefix;
  const options = [`--prefix=${rebased([first, ...others])}`];
  if (excludePrefix.length > 0) options.push(`--exclude-prefix=${rebased(excludePrefix)}`);
  if (others.length > 0) return [...options, `(the keys in etcd then start with ${chroot})`];
  if (noDestPrefix || (destPrefix ?? first) === '/') return [...options, '--no-dest-prefix'];
  return [...options, `--dest-prefix=${destPrefix ?? first}`];
}
