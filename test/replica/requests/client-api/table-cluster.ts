import { createHash } from 'node:crypto';
import type { Message } from './grpc.ts';
import {
  COMPACTED_REVISION,
  type Context,
  DENIED,
  type Difference,
  FUTURE_REVISION,
  onlyIn,
  type Row,
  type RowOptions,
  rowsFor,
} from './row.ts';

/* The Cluster and Maintenance services. They describe the member's own cluster and database. */

const list = rowsFor('Cluster.MemberList', {
  async exchange({ member, self }, request) {
    const { header, members } = await member.call<Members>('Cluster.MemberList', request);
    // Each cluster lists its own members.
    return { header, listsItself: members.some(({ ID }) => ID === self.ID) };
  },
});
const add = rowsFor('Cluster.MemberAdd', { undo: removeAddedMember });
const remove = rowsFor('Cluster.MemberRemove');
const update = rowsFor('Cluster.MemberUpdate');
const promote = rowsFor('Cluster.MemberPromote');
const alarm = rowsFor('Maintenance.Alarm');
const status = rowsFor(
  'Maintenance.Status',
  presenceOf('Maintenance.Status', [
    'dbSize',
    'dbSizeInUse',
    'leader',
    'raftIndex',
    'raftTerm',
    'raftAppliedIndex',
  ]),
);
const defragment = rowsFor('Maintenance.Defragment');
// This hash covers the whole database, including the member list.
const hash = rowsFor('Maintenance.Hash', presenceOf('Maintenance.Hash', ['hash']));
const hashKv = rowsFor('Maintenance.HashKV');
const snapshot = rowsFor('Maintenance.Snapshot', {
  async exchange({ member }) {
    const blobs = (await member.collect('Maintenance.Snapshot')).map(({ blob }) => blob as Buffer);
    const checksum = blobs.pop();
    const digest = createHash('sha256').update(Buffer.concat(blobs)).digest();
    return { hasValidChecksum: checksum?.equals(digest) };
  },
});
const moveLeader = rowsFor('Maintenance.MoveLeader');
const downgrade = rowsFor('Maintenance.Downgrade');

type Members = { header: Message; members: Context['self'][] };
const MISSING_MEMBER = 99;
const NO_MEMBER = { error: /member not found/ };
const NOSPACE = { memberID: MISSING_MEMBER, alarm: 'Nospace' };
const CORRUPT = { memberID: MISSING_MEMBER, alarm: 'Corrupt' };

/** Compares only whether these fields are set, since their values belong to one member. */
function presenceOf(rpc: string, fields: readonly string[]): RowOptions {
  return {
    async exchange({ member }) {
      const response = await member.call(rpc);
      return { ...response, ...Object.fromEntries(fields.map(name => [name, name in response])) };
    },
  };
}

async function removeAddedMember({ leader, unusedPeerUrl }: Context): Promise<void> {
  const { members } = await leader.call<Members>('Cluster.MemberList', { linearizable: true });
  const added = members.find(({ peerURLs }) => peerURLs.includes(unusedPeerUrl));
  if (added !== undefined) await leader.call('Cluster.MemberRemove', { ID: added.ID });
}

function disarm(request: Message): RowOptions {
  return {
    undo: ({ leader }) => leader.call('Maintenance.Alarm', { ...request, action: 'Deactivate' }),
  };
}

const raiseNoSpace = ({ leader }: Context) =>
  leader.call('Maintenance.Alarm', { ...NOSPACE, action: 'Activate' });

function previousVersion({ minor }: Context): string {
  return `3.${Number(minor.slice(2)) - 1}.0`;
}

function refused(reason: string, answer: string): RowOptions {
  const difference: Difference = { kind: 'intended', reason, answer };
  return { differences: [difference] };
}

const CHANGE_REFUSED = refused(
  'this standby has no URL for another virtual member, and cannot lose one',
  'FAILED_PRECONDITION: etcdserver: can only promote a learner member',
);
const ALARM_REFUSED = refused(
  'only the source raises alarms',
  'INVALID_ARGUMENT: etcdserver: permission not given',
);
/** A follower does not pass a certificate's name on to its leader, so a promotion hangs there. */
const WITHOUT_CERTIFICATES: RowOptions = { auth: ['no auth', 'simple tokens', 'JWT'] };

export const CLUSTER_ROWS: readonly Row[] = [
  list('serializable'),
  list('linearizable', { linearizable: true }),
  list('a restricted user', {}, { user: 'app' }),
  add('a voting member', ({ unusedPeerUrl }) => ({ peerURLs: [unusedPeerUrl] }), CHANGE_REFUSED),
  add('a second learner', ({ unusedPeerUrl }) => ({ peerURLs: [unusedPeerUrl], isLearner: true }), {
    ...CHANGE_REFUSED,
    error: /too many learner/,
  }),
  add('a peer URL in use', ({ self }) => ({ peerURLs: self.peerURLs }), {
    error: /Peer URLs already exists/,
  }),
  add('an invalid URL', { peerURLs: ['invalid'] }, { error: /URLs are invalid/ }),
  add('a restricted user', ({ unusedPeerUrl }) => ({ peerURLs: [unusedPeerUrl] }), DENIED),
  remove('a missing member', { ID: MISSING_MEMBER }, NO_MEMBER),
  remove(
    'a member that is not running',
    {},
    {
      ...CHANGE_REFUSED,
      prepare: ({ leader, unusedPeerUrl }) =>
        leader.call('Cluster.MemberAdd', { peerURLs: [unusedPeerUrl] }),
      // The standby does not list the source's new member, so a virtual member takes its role.
      async exchange({ member, self, unusedPeerUrl }) {
        const { members } = await member.call<Members>('Cluster.MemberList');
        const added = members.find(({ peerURLs }) => peerURLs.includes(unusedPeerUrl));
        const target = added ?? members.find(({ ID }) => ID !== self.ID);
        return await member.call('Cluster.MemberRemove', { ID: target?.ID });
      },
      undo: removeAddedMember,
    },
  ),
  remove('a restricted user', { ID: MISSING_MEMBER }, DENIED),
  update(
    'the same peer URL',
    {},
    {
      async exchange({ member, self: { ID, peerURLs } }) {
        const { members } = await member.call<Members>('Cluster.MemberUpdate', { ID, peerURLs });
        return { listsItself: members.some(each => each.ID === ID) };
      },
    },
  ),
  update(
    'a missing member',
    ({ unusedPeerUrl }) => ({ ID: MISSING_MEMBER, peerURLs: [unusedPeerUrl] }),
    NO_MEMBER,
  ),
  update('a restricted user', ({ self }) => ({ ID: self.ID, peerURLs: self.peerURLs }), DENIED),
  promote('a voting member', ({ self }) => ({ ID: self.ID }), {
    ...WITHOUT_CERTIFICATES,
    error: /can only promote a learner/,
  }),
  promote('a missing member', { ID: MISSING_MEMBER }, { ...WITHOUT_CERTIFICATES, ...NO_MEMBER }),
  promote('a restricted user', { ID: MISSING_MEMBER }, DENIED),

  alarm('list, with none raised'),
  alarm('list, with one raised', {}, { prepare: raiseNoSpace, ...disarm(NOSPACE) }),
  alarm(
    'disarm',
    { ...NOSPACE, action: 'Deactivate' },
    { write: true, prepare: raiseNoSpace, ...disarm(NOSPACE) },
  ),
  alarm(
    'raise NOSPACE',
    { ...NOSPACE, action: 'Activate' },
    { ...ALARM_REFUSED, ...disarm(NOSPACE) },
  ),
  alarm(
    'raise CORRUPT',
    { ...CORRUPT, action: 'Activate' },
    { ...ALARM_REFUSED, ...disarm(CORRUPT) },
  ),
  alarm('disarm as a restricted user', { ...NOSPACE, action: 'Deactivate' }, DENIED),
  status('as root'),
  status('a restricted user', {}, { user: 'app', ...onlyIn(['3.5'], /permission denied/) }),
  defragment('as root'),
  defragment('a restricted user', {}, DENIED),
  hash('as root'),
  hash('a restricted user', {}, DENIED),
  hashKv('the current revision'),
  hashKv('a compacted revision', { revision: COMPACTED_REVISION }, { error: /compacted/ }),
  hashKv('a future revision', { revision: FUTURE_REVISION }, { error: /future revision/ }),
  hashKv('a restricted user', {}, DENIED),
  snapshot('as root'),
  snapshot('a restricted user', {}, DENIED),
  moveLeader('to itself', ({ self }) => ({ targetID: self.ID }), { error: /not leader/ }),
  moveLeader('a restricted user', ({ self }) => ({ targetID: self.ID }), {
    user: 'app',
    error: /permission denied|not leader/,
  }),
  downgrade('validate', context => ({ action: 'Validate', version: previousVersion(context) })),
  downgrade(
    'enable an invalid version',
    { action: 'Enable', version: '3.0.0' },
    { error: /invalid downgrade target/ },
  ),
  downgrade(
    'cancel, with none in progress',
    { action: 'Cancel' },
    onlyIn(['3.5'], /no inflight downgrade job/),
  ),
];
