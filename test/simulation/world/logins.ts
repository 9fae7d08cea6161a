import type { Options } from './service.ts';
import type { Setup } from './setup.ts';

export interface Login {
  readonly name: string;
  readonly password: string;
}

const SYNCER: Login = { name: 'syncer', password: 'syncer-password' };
const STANDBY_SYNCER: Login = { name: 'syncer-standby', password: 'standby-password' };

/** Returns etcd-syncer's users at `a` and at `b`. As after `init`, a mirror with one instance has two. */
export function loginsOf({ mode, instances }: Setup): readonly [Login, Login] {
  return [SYNCER, mode === 'mirror' && instances === 1 ? STANDBY_SYNCER : SYNCER];
}

/** For the service, the gateways and the emergency kit. */
export function loginOptions(setup: Setup): Options {
  if (setup.auth === undefined) return {};
  const [source, dest] = loginsOf(setup).map(({ name, password }) => `${name}:${password}`);
  return {
    'source-user': source,
    ...(setup.archive?.hasStandby !== false && { 'dest-user': dest }),
  };
}

export function swapLogins(options: Options): void {
  const { 'source-user': source, 'dest-user': dest } = options;
  if (source !== undefined) Object.assign(options, { 'source-user': dest, 'dest-user': source });
}
