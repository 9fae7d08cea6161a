import type { Logger } from '../../../src/base/logger.ts';
import type { Clients } from '../../../src/server/restarts/restarts.ts';
import { currentHost } from '../machine/scheduler.ts';

/* Replaces the modules that would reach the real machine, and decide nothing about data. */

const nothing = (): undefined => undefined;

export const ADMIN_TOKEN = 'the-token-of-the-simulation';
export const readSecretFile = (): string => ADMIN_TOKEN;

export const captureRuntimeWarnings = nothing;
export const captureGrpcLog = nothing;
export const limitHeapGrowth = nothing;
export const keepHeapSmall = nothing;
export const isWorldReadable = (): boolean => false;

/** Of node:os. */
export const hostname = (): string => currentHost().address;
export const homedir = (): string => '/home';
export const tmpdir = (): string => '/tmp';
export const networkInterfaces = (): object => ({});
export const constants = { errno: {} };

/** Every host is its own address, and no path drops large packets. */
export const resolver = {
  problems: [],
  resolve: async (host: string) => [host],
  restoreFrom: nothing,
  known: {},
  onChange: () => ({ [Symbol.dispose]: nothing }),
  refresh: nothing,
  cancel: nothing,
};
export const outgoingAddress = async (): Promise<string> => currentHost().address;
export const probePaths = async (): Promise<unknown> => ({ clear: 1 });
export const probePath = async (): Promise<string> => 'clear';
export const grpcTarget = (hostAndPort: string): string => hostAndPort;
export const watchNames = nothing;

/** The simulated clients are no application that a survey would recognize. */
export const UNEXAMINED: Clients = {
  registrations: [],
  locks: [],
  leaders: [],
  unknown: [],
  applications: [],
  isKubernetes: false,
  isPartial: true,
  tokenKind: 'none',
};
export const readClients = async (): Promise<Clients> => ({ ...UNEXAMINED, isPartial: false });
export const clientsFile = (): unknown => ({ load: async () => undefined });

export class ClientWatch {
  readonly clients = { registrations: [], locks: [], leaders: [], unknown: [], applications: [] };
  readonly start = nothing;
  readonly sample = nothing;
  readonly restartsIn = nothing;
  readonly skipIn = nothing;
  readonly leadIn = (): number => 0;
  readonly graceWarningsIn = nothing;
}

export class WorkspaceWatch {
  readonly status = { free_bytes: 2 ** 40, seconds: 0 };
  readonly start = nothing;
}

export class Ballast {
  readonly size = (): number => 0;
  readonly keep = nothing;
  readonly makeRoom = nothing;
  readonly release = nothing;
}

/** Of node:tls. No URL has TLS, so no failure has a TLS diagnosis. */
export class Server {}
export const createSecureContext = nothing;
export const describeOwnCertificate = nothing;
export const targetOf = nothing;
export const probeTls = nothing;

export class Metrics {
  readonly add = nothing;
  readonly set = nothing;
  readonly replace = nothing;
  readonly setTotal = nothing;
  readonly observe = nothing;
  readonly collect = nothing;
  readonly close = nothing;
}

export function createLogger(): Logger {
  const at =
    (level: string) =>
    (fields: unknown, text?: string): void =>
      currentHost().onLog(level, text === undefined ? {} : fields, text ?? String(fields));
  const levels = { info: at('info'), warn: at('warn'), error: at('error'), fatal: at('fatal') };
  const child = (_: object, options?: { readonly level?: string }) =>
    options?.level === 'silent' ? { ...logger, info: nothing, warn: nothing } : createLogger();
  const logger: object = { ...levels, trace: nothing, debug: nothing, level: 'info', child };
  return logger as Logger;
}
