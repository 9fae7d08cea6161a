import type { Caller, Message } from './grpc.ts';

export const AUTH_KINDS = ['no auth', 'simple tokens', 'JWT', 'client certificates'] as const;
export type AuthKind = (typeof AUTH_KINDS)[number];
export const WITH_AUTH: readonly AuthKind[] = ['simple tokens', 'JWT', 'client certificates'];

/** `app` may read and write `app/`, and read `shared/`. `anonymous` has no credentials. */
export type User = 'root' | 'app' | 'anonymous';
export const PASSWORD = 'secret';

/** The fixture's leases. LEASE holds `app/b`, and SECRET_LEASE holds `secret/a`. */
export const LEASE = 1;
export const SECRET_LEASE = 2;
export const MISSING_LEASE = 99;
export const LEASE_TTL = 3600;
export const COMPACTED_REVISION = 1;
export const FUTURE_REVISION = 1_000_000_000;

export interface Configuration {
  readonly auth: AuthKind;
  readonly forwardWrites: boolean;
  /** The minor version of etcd, such as `3.5`. */
  readonly minor: string;
}

export interface Context extends Configuration {
  /** The member under test (the follower or the standby), as the row's user. */
  readonly member: Caller;
  /** The source's leader, as root. */
  readonly leader: Pick<Caller, 'call'>;
  /** The fixture's last revision. It updated `app/a`; the one before it created all keys. */
  readonly revision: number;
  /** The ID and peer URL of the member under test. */
  readonly self: { readonly ID: string; readonly peerURLs: readonly string[] };
  /** For rows of the Cluster service: a new peer URL on a reserved port, where nothing listens. */
  readonly unusedPeerUrl: string;
}

/** A known case in which the standby answers differently from a follower. */
export interface Difference {
  /** `intended` is by design. `fault` breaks the rule, and records today's answer until it is fixed. */
  readonly kind: 'intended' | 'fault';
  readonly reason: string;
  /** In all configurations unless given. */
  readonly when?: (configuration: Configuration) => boolean;
  /** An error, or a function of the follower's normalized response. An error must change nothing. */
  readonly answer: string | ((follower: Message) => unknown);
}

export interface Row {
  readonly rpc: string;
  readonly title: string;
  /** One request, or an exchange whose result is the answer. */
  readonly request: Message | ((context: Context) => Message);
  readonly exchange?: (context: Context, request: Message) => Promise<unknown>;
  /** Replaces the request at the follower, where the row's own would damage the source. */
  readonly followerRequest?: Message;
  /** Root unless given. Rows that name a user run only with auth on. */
  readonly user?: User;
  /** All kinds unless given. */
  readonly auth?: readonly AuthKind[];
  /** The follower's error, which shows that the row tests what its title says. Success unless given. */
  readonly error?: RegExp | ((configuration: Configuration) => RegExp | undefined);
  /** The member proposes the request as a write, so it is refused without --forward-writes. */
  readonly write?: boolean;
  /** The fixture must be rewritten afterwards, although its keys look unchanged. */
  readonly spoilsFixture?: boolean;
  /** The first one that applies counts. It takes precedence over the refusal of a write. */
  readonly differences?: readonly Difference[];
  /** Runs before the request on each side. */
  readonly prepare?: (context: Context) => Promise<unknown>;
  /** Runs after the request on each side, and undoes what the fixture does not cover. */
  readonly undo?: (context: Context) => Promise<unknown>;
}

export type RowOptions = Omit<Row, 'rpc' | 'title' | 'request'>;

/** Returns a function that makes rows for one RPC. */
export function rowsFor(rpc: string, defaults: RowOptions = {}) {
  return (title: string, request: Row['request'] = {}, options: RowOptions = {}): Row => ({
    rpc,
    title,
    request,
    ...defaults,
    ...options,
  });
}

export const DENIED: RowOptions = { user: 'app', error: /permission denied/ };
/** A certificate without a common name counts as a user without permissions. */
export const ANONYMOUS: RowOptions = {
  user: 'anonymous',
  error: /user name is empty|permission denied/,
};

/** An error that only these minor versions of etcd return. */
export function onlyIn(minors: readonly string[], error: RegExp): RowOptions {
  return { error: ({ minor }) => (minors.includes(minor) ? error : undefined) };
}

export function prefix(key: string): Message {
  return { key: `${key}/`, range_end: `${key}0` };
}
