import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import * as z from 'zod';

/* The schemas that validate and convert the values of options. */

/** A URL without a path. A trailing slash, which is often pasted along with it, is dropped. */
const urlLike = (form: RegExp, reason: string) =>
  z
    .string()
    .transform(value =>
      value.replace(/\/$/, '').replace(/^https?:/i, scheme => scheme.toLowerCase()),
    )
    .pipe(
      z
        .string()
        .regex(form, { error: reason, abort: true })
        // A user name or password in a URL would appear in logs and on the status page.
        .refine(value => !value.includes('@'), {
          error: 'must not contain credentials: use --source-user or --dest-user',
          abort: true,
        })
        // Catches, for example, a port above 65535.
        .refine(value => URL.canParse(value.includes('://') ? value : `http://${value}`), reason),
    );

/** The address of a server, with or without http(s)://. */
export const url = urlLike(/^(https?:\/\/)?[^\s/]+$/, 'must be host:port or http(s)://host:port');
export const CLIENT_PORT = 2379;
/** A client URL. The port defaults to etcd's, except that an https URL without one means 443. */
export const endpoint = url.transform(value =>
  value.startsWith('https://') || /:\d+$/.test(value) ? value : `${value}:${CLIENT_PORT}`,
);
export const httpUrl = urlLike(/^https?:\/\/[^\s/]+$/, 'must be http(s)://host:port');
export const peerUrl = urlLike(/^https?:\/\/[^\s/]+:\d+$/, 'must be http(s)://host:port');
export const dialedPeerUrl = peerUrl.refine(
  value => !isWildcard(value),
  'must be an address that other hosts can connect to, not 0.0.0.0 or [::]',
);
/**
 * An address to listen on. As in Go, `:9380` means all interfaces. A leading http:// is ignored.
 */
export const listenAddress = z
  .string()
  .transform(value => value.replace(/^http:\/\/|\/$/g, '').replace(/^:/, '0.0.0.0:'))
  .pipe(
    z
      .string()
      .regex(/^[^\s/]+:\d+$/, {
        error: 'must be host:port (use --http-cert-file to enable https)',
        abort: true,
      })
      .refine(value => Number(value.split(':').at(-1)) < 65_536, 'must have a port up to 65535'),
  );
/** Returns the ports in a range such as `2391-2402`. */
export function portsIn(range: string): number[] {
  const [first = 0, last = 0] = range.split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}
export const portRange = z
  .string()
  .regex(/^[1-9]\d{0,4}-\d{1,5}$/, { error: 'must be a range such as 2391-2402', abort: true })
  .refine(range => {
    const ports = portsIn(range);
    return ports.length >= 4 && ports.length <= 64 && ports.every(port => port < 65_536);
  }, 'must be a range of 4 to 64 ports, up to 65535');
export const list = (item: z.ZodType<string>) => z.array(item);
export const text = z.string();

/**
 * A file or directory path. A leading `~` is expanded here, because shells do not expand it after
 * `--data-dir=`. If a path with that literal name exists, it is used unchanged, since it may hold
 * data.
 */
export const path = text
  .min(1, 'must be a path')
  .refine(
    value => !/^~[^/]/.test(value) || existsSync(value),
    'must be a full path (~user is not expanded)',
  )
  .refine(
    value => !/\$\{?\w/.test(value) || existsSync(value),
    'must be a literal path (variables are not expanded)',
  )
  .transform(value =>
    /^~(\/|$)/.test(value) && !existsSync(value) ? homedir() + value.slice(1) : value,
  );

/** One of a fixed set of words, case-insensitive. */
export const word = <const Words extends readonly string[]>(...words: Words) =>
  z
    .string()
    .transform(value => value.toLowerCase())
    .pipe(z.enum(words, `must be ${words.slice(0, -1).join(', ')} or ${words.at(-1)}`));

const LEVEL = word('trace', 'debug', 'info', 'warn', 'error');
/** A log level. `warning` is accepted as an alias of `warn`. */
export const logLevel = z.preprocess(
  value => (/^warning$/i.test(String(value)) ? 'warn' : value),
  LEVEL,
);
export const flag = z.boolean('must be true or false');

/**
 * Parses the spellings of true and false that etcd's flags accept (Go's strconv.ParseBool), and
 * YAML 1.1's, case-insensitively. Returns undefined for anything else.
 */
export function parseBoolean(word: string): boolean | undefined {
  if (/^(1|t|true|y|yes|on)$/i.test(word)) return true;
  return /^(0|f|false|n|no|off)$/i.test(word) ? false : undefined;
}

/** A capital M alone is no unit, because it may mean months. */
const DURATION_UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^(ms|msecs?|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  [/^m$/, 60_000],
  [/^(mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 604_800_000],
];
const DURATION = /^(?:\d+(?:\.\d+)?\s*[a-z]+\s*)+$/i;
const DURATION_PARTS = /([\d.]+)\s*([a-z]+)/gi;

/**
 * Parses a duration such as "10m", "1h30m" or "7 days" to seconds, with millisecond precision. A bare
 * number means seconds. Returns undefined if it is invalid.
 */
export function parseDuration(value: string): number | undefined {
  const withUnit = /^\d+(\.\d+)?$/.test(value) ? `${value}s` : value;
  if (!DURATION.test(withUnit)) return undefined;
  let ms = 0;
  for (const [, amount, unit = ''] of withUnit.matchAll(DURATION_PARTS)) {
    const [, unitMs] = DURATION_UNITS.find(([name]) => name.test(unit)) ?? [];
    if (unitMs === undefined) return undefined;
    ms += Number(amount) * unitMs;
  }
  return Math.round(ms) / 1_000;
}

export const duration = z
  .string()
  .transform(parseDuration)
  .pipe(z.number('must be a duration such as 30s, 10m, 1h30m or 0'));

export function isBareNumber(given: unknown): boolean {
  return /^[\d.]+$/.test(String(given));
}

/** A duration that is used for a timer. Node.js fires a timer with a longer delay immediately. */
export const timer = duration.pipe(z.number().max((2 ** 31 - 1) / 1_000, 'must be 596h or less'));

/**
 * An election timeout within etcd's limit. etcd's own flag is in milliseconds, so a bare 5000
 * copied from it would mean over an hour here.
 */
export const electionTimeout = duration.pipe(
  z
    .number()
    .positive()
    .max(50, 'must be 50s or less (write milliseconds with their unit, as in 5000ms)'),
);

/** A lease TTL. etcd does not support fractions of a second. */
export const wholeSeconds = z.int('must be whole seconds, such as 2s or 10m');

const SIZE = /^(\d+(?:\.\d+)?)\s*(?:([KMGT])(i?))?B?$/i;
const POWERS = ' KMGT';

/** Units with an i are powers of 1024, the others powers of 1000. A bare number means bytes. */
function parseSize(value: string): number | undefined {
  const [, amount, unit = ' ', binary = ''] = SIZE.exec(value) ?? [];
  if (amount === undefined) return undefined;
  const base = binary === '' ? 1000 : 1024;
  return Math.floor(Number(amount) * base ** POWERS.indexOf(unit.toUpperCase()));
}

/** Parses a size such as "1.5MiB" or Kubernetes' "2Gi" to bytes. */
export const size = z
  .string()
  .transform(parseSize)
  .pipe(z.number('must be a size such as 1.5MiB or 8Gi'));

const BITS_PER_SECOND = /(?:bps|[Bb]its?(?:\/s)?)$/;
const PER_SECOND = /(?:\/s|(?<=B)ps)$/;

/** Returns undefined for `100Mb/s`, which may mean bits. */
function parseRate(value: string): number | undefined {
  if (BITS_PER_SECOND.test(value)) {
    const bits = parseSize(value.replace(BITS_PER_SECOND, ''));
    return bits === undefined ? undefined : Math.floor(bits / 8);
  }
  const amount = value.replace(PER_SECOND, '');
  return amount !== value && amount.endsWith('b') ? undefined : parseSize(amount);
}

/** Bytes per second, or 0 for no limit. A slower transfer would look stalled to both of its ends. */
export const rateLimit = z
  .string()
  .transform(parseRate)
  .pipe(
    z
      .number('must be a rate such as 10MB/s or 80Mbit/s')
      .refine(bytes => bytes === 0 || bytes >= 100_000, 'must be 0 or at least 100KB'),
  );

/**
 * The size limit of the local log. The learner acknowledges entries only after storing them, so the
 * log must fit a few of the raft leader's append messages, or replication could never advance.
 */
export const logSize = size.refine(bytes => bytes >= 1024 ** 2, 'must be at least 1MiB');

export const count = z
  .string()
  .regex(/^\d+$/, 'must be a number')
  .transform(value => Number(value));

export const percent = z
  .string()
  .regex(/^(?:100|[1-9]\d?)%?$/, 'must be a percentage from 1 to 100')
  .transform(value => Number(value.replace('%', '')));

/**
 * True if a URL's host is a wildcard address. A server can listen on it, but a client that connects
 * to it reaches its own host.
 */
export function isWildcard(value: string): boolean {
  return URL.canParse(value) && ['0.0.0.0', '[::]'].includes(new URL(value).hostname);
}
