import type { ErrorsOfSubject } from './description.ts';

/** Errors of a standby whose raft we lead, with --mode=replica. */
export const STANDBY_ERRORS = {
  STANDBY_UNREACHABLE: {
    what: 'No member of the standby answers at its peer port.',
    why: 'They are not started yet, or the network, --standby-peers or TLS is wrong.',
    action: 'Start them, and check --standby-peers. It goes on by itself.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_MEMBERS: {
    what: 'The members of the standby are not as --mode=replica needs them.',
    why: 'It leads a cluster that was started for it: some real members, and one more of ours than there are of these. The message says what differs.',
    action:
      'Start the standby as docs/replica-mode.md says. An existing cluster takes --mode=mirror.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_VERSION: {
    what: 'Source and standby run releases that --mode=replica does not bring together.',
    why: 'Members of the standby apply the log of the source themselves, so they have to know all that is in it, and to do what the source did with it.',
    action:
      'Run one line on both sides, or the next one at the standby: docs/replica-mode.md lists which. Between others use --mode=mirror.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_RELEASE_DIFFERS: {
    what: 'Members of the standby may do otherwise with some requests than those of the source.',
    why: 'They run other releases, between which etcd has changed whether a request is refused: by the rights of a user, or while the source is out of space.',
    action:
      'Run the same release on both sides, as soon as the upgrade allows. A difference is found at the next compaction (STANDBY_DIVERGED).',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_OTHER_SOURCE: {
    what: 'The standby holds what another source has.',
    why: 'Another etcd-syncer has filled it, or the source was set up again. It is not overwritten.',
    action:
      'Check --source-endpoints and --standby-peers. To fill it anew, start its members with empty data directories.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_AHEAD: {
    what: 'The standby has revisions that the source has not, so it is not overwritten.',
    why: 'The source was restored from a backup, or has lost its last writes otherwise: the standby may be all that is left of them. Or a member of the standby has applied what it should not have.',
    action:
      'When the standby has what you need, make it the source: `etcd --force-new-cluster` on one of its members, as docs/replica-mode.md says. When the source is right, start the members of the standby with empty data directories.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_SNAPSHOT_OLD: {
    what: 'The standby was not given a snapshot of the source, for it is older than what clients may have seen.',
    why: 'The member of the source that has sent it is behind the others, or cut off from them.',
    action:
      'None; another one is asked for, after a minute at most. If it stays so, name other members in --source-endpoints.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_SNAPSHOT_REJECTED: {
    what: 'A member of the standby received a snapshot, but did not install it.',
    why: "The member restarted before it had installed the snapshot, or raft's term changed during the transfer.",
    action:
      'The snapshot is sent again, after a growing pause. If this repeats, search the log of that member for `MsgSnap`.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_UNCOMPARED: {
    what: 'The hashes of source and standby could not be compared three times in a row.',
    why: 'A peer URL of the source or the standby does not answer /members/hashkv from here. These comparisons are the only check for a standby that has diverged.',
    action:
      'Make the peer URL in the message reachable. For a source with one member, name a reachable one with --source-peers.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_SPACE: {
    what: 'A member of the standby has a lower quota than the members of the source, or is above its own.',
    why: 'It follows all the same. But from the moment on that the standby is promoted it takes no writes.',
    action:
      'Restart the member with the --quota-backend-bytes of the source. etcd takes 2 GiB when it is not given.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_CHANGE_REFUSED: {
    what: 'Somebody has asked for a change of the members of the standby that can not be made, and waits for it in vain.',
    why: 'The members of etcd-syncer have to stay the majority, so that nobody else leads. The message says what is in the way.',
    action:
      'To replace a member, first remove it and then add the new one, as docs/replica-mode.md says. After `etcd-syncer promote` all changes are possible.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_NOT_DIALED: {
    what: 'No real member of the standby reaches our members there.',
    why: 'They dial the addresses that --initial-cluster gives to our members. These do not lead to --standby-listen-peer-urls, a firewall is between, or the certificate is not accepted. Or another etcd-syncer listens there.',
    action:
      'Have the peer URLs of our members in --initial-cluster lead to this host, at the ports of --standby-listen-peer-urls. The logs of the real members say why a connection fails.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_LED: {
    what: 'The members of the standby follow another leader.',
    why: 'A second etcd-syncer leads them, or did until a moment ago.',
    action:
      'Stop one of both. This one leads as soon as the other is gone, and changes nothing until then.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_BEGINS_ANEW: {
    what: 'All members of the standby are given a new database.',
    why: 'They hold entries that our data directory does not know of: it is an old copy, or another process has led them. Which entry stands where is never guessed.',
    action:
      'None; they are behind until it is there. Keep one data directory, and do not restore it from a backup.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_REMOVED: {
    what: 'The standby has removed our members.',
    why: 'It was promoted, or somebody ran `etcd --force-new-cluster` or `etcdctl member remove` there.',
    action: 'Stop etcd-syncer. To follow the source again, start a new standby.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_DIVERGED: {
    what: 'A member of the standby does not have what the source has.',
    why: 'Both were asked for the hash of all keys at one revision, and the hashes differ. Either side may have a damaged database, a member of etcd 3.5 may have restarted under an alarm, or it is a fault of ours.',
    action:
      'Nothing is sent to the standby any more. Ask the members of the source among themselves first: `etcdctl endpoint hashkv --cluster`. Then remove the file that the message names: all members of the standby begin anew. Please report it.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_SOURCE_DIVIDED: {
    what: 'The members of the source do not have the same keys. The standby is as one of them.',
    why: 'Up to 3.6 they may judge a transaction with reads that are refused in different ways; or a database is damaged.',
    action:
      'Find out which member is right: `etcdctl endpoint hashkv --cluster`. Replace the others, one after the other. The standby goes on.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_ENTRY: {
    what: 'The source has an entry that no known release of etcd can apply.',
    why: 'It runs a release that is newer than this program, or its log is damaged. Members that were given it would end, at each start.',
    action: 'Update etcd-syncer.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
} as const satisfies ErrorsOfSubject;
