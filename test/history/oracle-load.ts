import type { Fields } from '../oracle/client.ts';
import type { Generator } from '../oracle/generate.ts';
import type { OracleLoad, Requests } from '../oracle/load.ts';

const ALL_KEYS = { key: Buffer.from('\0'), range_end: Buffer.from('\0') };
/** A shorter lease could expire in a restored cluster before it has been read. */
const LONG_TTL = 60;

/** Leaves out the requests that could lock the test out. */
export function keepingRoot(generator: Generator, skippedMethod?: string): Requests {
  return {
    next() {
      for (;;) {
        const isSetup = generator.preparations > 0;
        const operation = generator.next();
        if (operation.method === skippedMethod) continue;
        const isRisky =
          operation.kind === 'auth-disable' || Object.values(operation.request).includes('root');
        if (isSetup || !isRisky) return operation;
      }
    },
  };
}

export function rootOf(load: OracleLoad) {
  const call = (method: string, request: Fields = {}) =>
    load.callAsRoot(0, 'check', method, request);
  const revisionOf = ({ header }: Fields): number => Number((header as Fields).revision);
  const leases = async (): Promise<Map<unknown, number>> => {
    const ttls = new Map<unknown, number>();
    for (const { ID } of (await call('Lease/LeaseLeases')).leases as Fields[])
      ttls.set(ID, Number((await call('Lease/LeaseTimeToLive', { ID })).grantedTTL));
    return ttls;
  };
  return {
    put: async () => revisionOf(await call('KV/Put', { key: Buffer.from('marker') })),
    async revokeShortLeases(): Promise<boolean> {
      for (const [ID, ttl] of await leases())
        if (ttl < LONG_TTL) await call('Lease/LeaseRevoke', { ID });
      return true;
    },
    async read() {
      const range = await call('KV/Range', ALL_KEYS);
      const { hash, compact_revision } = await call('Maintenance/HashKV');
      const auth = new Map<string, unknown>();
      for (const name of (await call('Auth/UserList')).users as string[])
        auth.set(`user ${name}`, (await call('Auth/UserGet', { name })).roles);
      for (const role of (await call('Auth/RoleList')).roles as string[])
        auth.set(`role ${role}`, (await call('Auth/RoleGet', { role })).perm);
      const keys = (range.kvs as Fields[]).map(each => JSON.stringify(each));
      return {
        revision: revisionOf(range),
        keys,
        hash,
        compact_revision,
        leases: await leases(),
        auth,
      };
    },
  };
}
