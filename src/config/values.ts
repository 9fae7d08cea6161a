import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { z } from 'zod';

/** A URL without a path: the slash at its end, which is often copied with it, says nothing. */
const urlLike = (form: RegExp, reason: string) =>
  z
    .string()
    .transform(value => value.replace(/\/$/, ''))
    .pipe(
      z
        .string()
        .regex(form, { error: reason, abort: true })
        // A user name or password in a URL would appear in logs and on the status page.
        .refine(value => !value.includes('@'), {
          error: 'must name no user: those of etcd are given with --source-user and --dest-user',
          abort: true,
        })
        // Such as a port above 65535.
        .refine(value => URL.canParse(value.includes('://') ? value : `http://${value}`), reason),
    );

/** The address of a server, with or without http(s)://. */
export const url = urlLike(/^(https?:\/\/)?[^\s/]+$/, 'must be host:port or http(s)://host:port');
/** A client URL. Where the port is left out gRPC dials 443, which only https can mean. */
export const endpoint = url.refine(
  value => value.startsWith('https://') || /:\d+$/.test(value),
  'must have a port, as host:2379 has',
);
export const httpUrl = urlLike(/^https?:\/\/[^\s/]+$/, 'must be http(s)://host:port');
export const peerUrl = urlLike(/^https?:\/\/[^\s/]+:\d+$/, 'must be http(s)://host:port');
export const dialedPeerUrl = peerUrl.refine(
  value => !isWildcard(value),
  'must be an address that others can dial, not 0.0.0.0 or [::]',
);
/** An address to listen on. `:9380` means all of them, as with Go; http:// before it says nothing. */
export const listenAddress = z
  .string()
  .transform(value => value.replace(/^http:\/\/|\/$/g, '').replace(/^:/, '0.0.0.0:'))
  .pipe(
    z
      .string()
      .regex(/^[^\s/]+:\d+$/, {
        error: 'must be host:port (https comes with --http-cert-file)',
        abort: true,
      })
      .refine(value => Number(value.split(':').at(-1)) < 65_536, 'must have a port up to 65535'),
  );
export const list = (item: z.ZodType<string>) => z.array(item);
export const text = z.string();

/**
 * A file or folder, whose `~` is the home directory: a shell does not expand it after `--data-dir=`. An existing path
 * that really has such a name is taken as it is, since it may hold data.
 */
export const path = text
  .min(1)
  .refine(value => !/^~[^/]/.test(value) || existsSync(value), 'must be a whole path, not ~user')
  .refine(
    value => !/\$\{?\w/.test(value) || existsSync(value),
    'must be the path itself: variables are not replaced here',
  )
  .transform(value =>
    /^~(\/|$)/.test(value) && !existsSync(value) ? homedir() + value.slice(1) : value,
  );

/** One of some words, in any case. */
export const word = <const Words extends readonly string[]>(...words: Words) =>
  z
    .string()
    .transform(value => value.toLowerCase())
    .pipe(z.enum(words, `must be ${words.slice(0, -1).join(', ')} or ${words.at(-1)}`));

const LEVEL = word('trace', 'debug', 'info', 'warn', 'error');
/** A level of the log; some programs call one of them warning. */
export const logLevel = z.preprocess(
  value => (/^warning$/i.test(String(value)) ? 'warn' : value),
  LEVEL,
);
export const flag = z.boolean('must be true or false');

/** The words that etcd's own flags take for true and false (Go's strconv.ParseBool), in any case; undefined = another. */
export function parseBoolean(word: string): boolean | undefined {
  if (/^(1|t|true)$/i.test(word)) return true;
  return /^(0|f|false)$/i.test(word) ? false : undefined;
}

const DURATION = /^(?:\d+(?:\.\d+)?|(?:\d+(?:\.\d+)?\s*(?:ms|min|[smhd])\s*)+)$/;
const DURATION_PARTS = /(\d+(?:\.\d+)?)\s*(ms|min|[smhd])?/g;
const DURATION_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** "10m", or "1h30m" as Go prints it, to seconds, exact to the millisecond; a bare number is seconds. */
export const duration = z
  .string()
  .regex(DURATION, 'must be a duration such as 30s, 10m, 1h30m or 0')
  .transform(value => {
    let ms = 0;
    for (const [, amount, unit = 's'] of value.matchAll(DURATION_PARTS)) {
      ms += Number(amount) * (DURATION_MS[unit] ?? 0);
    }
    return Math.round(ms) / 1_000;
  });

/** A duration that a timer is set to: Node.js lets a longer one run out at once. */
export const timer = duration.pipe(z.number().max((2 ** 31 - 1) / 1_000, 'must be 596h or less'));

/** An election timeout within etcd's limit. etcd's flag is in milliseconds: a bare 5000 would be over an hour here. */
export const electionTimeout = duration.pipe(
  z.number().positive().max(50, 'must be 50s or less; milliseconds need their unit: 5000ms'),
);

/** The TTL of a lease: etcd knows no parts of a second. */
export const wholeSeconds = z.int('must be whole seconds, such as 2s or 10m');

const SIZE = /^(\d+(?:\.\d+)?)\s*(?:([KMGT])(i?))?B?$/i;
const POWERS = ' KMGT';

/** "1.5MiB", or "2Gi" as in Kubernetes, to bytes: with an i units are of 1024, without of 1000. A bare number is bytes. */
export const size = z
  .string()
  .regex(SIZE, 'must be a size such as 1.5MiB or 8Gi')
  .transform(value => {
    const [, amount = '0', unit = ' ', binary = ''] = SIZE.exec(value) ?? [];
    const step = binary === '' ? 1000 : 1024;
    return Math.floor(Number(amount) * step ** POWERS.indexOf(unit.toUpperCase()));
  });

/** The log's size limit. Below a few appends of the leader nothing would ever be acknowledged. */
export const logSize = size.refine(bytes => bytes >= 1024 ** 2, 'must be at least 1MiB');

export const count = z
  .string()
  .regex(/^\d+$/, 'must be a number')
  .transform(value => Number(value));

/** Seconds of "10m", or of a bare number; undefined when it is no duration. */
export function parseDuration(value: string): number | undefined {
  const result = duration.safeParse(value);
  return result.success ? result.data : undefined;
}

export const percent = z
  .string()
  .regex(/^(?:100|[1-9]\d?)%?$/, 'must be a share from 1 to 100')
  .transform(value => Number(value.replace('%', '')));

/**
 * Returns true when a URL stands for all addresses of a host: one can listen there, but whoever dials it reaches
 * itself.
 */
export function isWildcard(value: string): boolean {
  return URL.canParse(value) && ['0.0.0.0', '[::]'].includes(new URL(value).hostname);
}
