import { type Message, TIMEOUT } from './grpc.ts';
import {
  type Context,
  DENIED,
  type Difference,
  LEASE,
  LEASE_TTL,
  MISSING_LEASE,
  type Row,
  rowsFor,
  SECRET_LEASE,
} from './row.ts';

/* Leases, and the Lock and Election services that are built on them. */

const KEEPALIVE_HANGS: Difference = {
  kind: 'fault',
  reason: 'a keepalive is neither forwarded nor refused',
  when: ({ forwardWrites }) => !forwardWrites,
  answer: TIMEOUT,
};

const grant = rowsFor('Lease.LeaseGrant', { write: true });
const revoke = rowsFor('Lease.LeaseRevoke', { write: true });
const keepAlive = rowsFor('Lease.LeaseKeepAlive', {
  async exchange({ member }, { IDs }) {
    using stream = member.open('Lease.LeaseKeepAlive');
    const responses = [];
    for (const ID of IDs as number[]) {
      stream.send({ ID });
      responses.push(await stream.receive());
    }
    return responses;
  },
});
const timeToLive = rowsFor('Lease.LeaseTimeToLive', {
  async exchange({ member }, request) {
    const response = await member.call('Lease.LeaseTimeToLive', request);
    // The remaining TTL decreases between the two calls.
    const isRunning = Number(response.TTL) > LEASE_TTL / 2 && Number(response.TTL) <= LEASE_TTL;
    return isRunning ? { ...response, TTL: 'running' } : response;
  },
});
const leases = rowsFor('Lease.LeaseLeases', {
  async exchange({ member }) {
    const response = await member.call<{ leases: Message[] }>('Lease.LeaseLeases');
    // The order is by expiry, which only a leader tracks.
    return { ...response, leases: response.leases.toSorted((a, b) => Number(a.ID) - Number(b.ID)) };
  },
});
const lock = rowsFor('Lock.Lock', { write: true });
const unlock = rowsFor('Lock.Unlock', { write: true });
const campaign = rowsFor('Election.Campaign', { write: true });
const proclaim = rowsFor('Election.Proclaim', { write: true });
const leader = rowsFor('Election.Leader');
const resign = rowsFor('Election.Resign', { write: true });
const observe = rowsFor('Election.Observe', {
  async exchange({ member, leader: source }, request) {
    using stream = member.open('Election.Observe');
    stream.send(request);
    stream.closeSend();
    const first = await stream.receive();
    await source.call('KV.Put', { key: 'app/election/1', value: 'new' });
    return [first, await stream.receive()];
  },
});

const NOT_FOUND = { error: /lease not found/ };
const ELECTION = 'app/election';

/** The fixture's key `app/election/1` leads the election. */
function leaderKey({ revision }: Context): Message {
  return { name: ELECTION, key: `${ELECTION}/1`, rev: revision - 1, lease: LEASE };
}

export const LEASE_ROWS: readonly Row[] = [
  grant('a generated ID', { TTL: 600 }),
  grant('a given ID', { ID: 3, TTL: 600 }),
  grant('a duplicate ID', { ID: LEASE, TTL: 600 }, { error: /lease already exists/ }),
  grant('too large a TTL', { TTL: 10_000_000_000 }, { error: /too large lease TTL/ }),
  grant('a restricted user', { ID: 3, TTL: 600 }, { user: 'app' }),

  revoke('a lease with a key', { ID: LEASE }),
  revoke('a missing lease', { ID: MISSING_LEASE }, NOT_FOUND),
  revoke('a lease with a permitted key', { ID: LEASE }, { user: 'app' }),
  revoke('a lease with a forbidden key', { ID: SECRET_LEASE }, DENIED),

  keepAlive('a live lease', { IDs: [LEASE] }, { differences: [KEEPALIVE_HANGS] }),
  keepAlive(
    'a missing and a live lease on one stream',
    { IDs: [MISSING_LEASE, LEASE] },
    { differences: [KEEPALIVE_HANGS] },
  ),
  keepAlive(
    'a lease with a permitted key',
    { IDs: [LEASE] },
    { user: 'app', differences: [KEEPALIVE_HANGS] },
  ),
  keepAlive('a lease with a forbidden key', { IDs: [SECRET_LEASE] }, DENIED),

  timeToLive('a live lease with its keys', { ID: LEASE, keys: true }),
  timeToLive('a missing lease', { ID: MISSING_LEASE }),
  timeToLive('permitted keys', { ID: LEASE, keys: true }, { user: 'app' }),
  timeToLive('forbidden keys', { ID: SECRET_LEASE, keys: true }, DENIED),

  leases('all leases'),
  leases('a restricted user', {}, DENIED),

  lock('a free lock', { name: 'app/lock', lease: LEASE }),
  lock(
    'a lock that is released meanwhile',
    { name: ELECTION, lease: SECRET_LEASE },
    {
      async exchange({ member, leader: source, revision }, request) {
        using events = member.open('Watch.Watch');
        events.send({ create_request: { key: `${ELECTION}/2`, start_revision: revision + 1 } });
        await events.receive();
        const locking = member.call('Lock.Lock', request);
        await Promise.race([locking, events.receive()]);
        await source.call('Lock.Unlock', { key: `${ELECTION}/1` });
        return await locking;
      },
    },
  ),
  lock('a missing lease', { name: 'app/lock', lease: MISSING_LEASE }, NOT_FOUND),
  lock('a permitted name', { name: 'app/lock', lease: LEASE }, { user: 'app' }),
  lock('a forbidden name', { name: 'secret/lock', lease: LEASE }, DENIED),
  unlock('a held lock', { key: `${ELECTION}/1` }),
  unlock('a forbidden key', { key: 'secret/a' }, DENIED),

  campaign('no other candidate', { name: 'app/vacant', lease: LEASE, value: 'new' }),
  campaign('a missing lease', { name: 'app/vacant', lease: MISSING_LEASE }, NOT_FOUND),
  campaign('a forbidden name', { name: 'secret/vacant', lease: LEASE }, DENIED),
  proclaim('as the leader', context => ({ leader: leaderKey(context), value: 'new' })),
  proclaim('as a former leader', context => ({ leader: { ...leaderKey(context), rev: 1 } }), {
    error: /not leader/,
  }),
  proclaim('no leader key', {}, { write: false, error: /"leader" field must be provided/ }),
  leader('an election with a leader', { name: ELECTION }),
  leader('an election without one', { name: 'app/vacant' }, { error: /no leader/ }),
  leader('a forbidden name', { name: 'secret' }, DENIED),
  observe('the leader and its next value', { name: ELECTION }),
  resign('as the leader', context => ({ leader: leaderKey(context) })),
  resign('no leader key', {}, { write: false, error: /"leader" field must be provided/ }),
];
