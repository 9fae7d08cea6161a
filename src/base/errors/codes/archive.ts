import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const SERVICE_CONTINUES =
  'A command fails. The service reports it, and keeps replicating and recording';

/** Errors of writing, proving and reading an archive. */
export const ARCHIVE_ERRORS = {
  ARCHIVE_STORE: {
    what: "The archive's bucket or folder cannot be used.",
    why: 'The message gives the cause, such as a wrong address, missing credentials or an outage. New writes wait in the local history meanwhile. If they no longer fit there, the archive gets a gap.',
    action:
      'Check --archive, --archive-endpoint and the credentials. The store must allow creating, reading and listing objects and their versions. The service continues by itself once the store responds, but needs a restart for new options or variables.',
    effect: 'retried',
    effectText: 'A command fails. The service keeps trying, and replication is not affected',
    appliesTo: APPLIES.etcdSource,
  },
  ARCHIVE_KEY: {
    what: "The archive's key is missing, invalid or does not match.",
    why: 'Reading a part of the archive needs the private key for one of the public keys that --archive-recipient had when that part was written. Writing needs only the public keys.',
    action:
      'To read, pass the file that `init` or `age-keygen` made as --archive-identity. `age-keygen -y FILE` prints its public key, for comparing with --archive-recipient. After a change of recipients, earlier parts need the earlier key. One file can hold several keys.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  ARCHIVE_DAMAGED: {
    what: 'An object of the archive is missing, truncated or altered, or belongs to another archive.',
    why: 'The message names the object. Unless another object has the same data, the moments from there to the next base cannot be restored. The command has written no file and changed no key.',
    action:
      'Find out what has changed the object, such as a lost mount or a lifecycle rule that expires objects before --archive-retention has passed. Run `etcd-syncer check` on the service host: the service then stores a new base if it needs one, without waiting for its daily proof. To restore, choose a moment outside the damage.',
    effect: 'stops',
    effectText: SERVICE_CONTINUES,
    appliesTo: APPLIES.etcdSource,
  },
  ARCHIVE_REFUSED: {
    what: 'etcd-syncer will not continue or read this archive.',
    why: 'It belongs to another cluster, the primary has been restored or emptied, another service is writing it, or a newer release has written it. Nothing in the archive was changed.',
    action:
      'Give each cluster its own --archive, and one service. If the primary was restored or replaced on purpose, run `etcd-syncer resync`: the archive then continues with a new timeline, and keeps the earlier ones. For a newer format, upgrade etcd-syncer.',
    effect: 'stops',
    effectText: SERVICE_CONTINUES,
    appliesTo: APPLIES.etcdSource,
  },
  ARCHIVE_PROOF: {
    what: 'A test of the archive has failed, or could not be completed.',
    why: "The replayed data differs from the primary's, or the primary could not be compared with it. Retention deletes nothing until a proof has passed.",
    action:
      'Fix the cause in the message. The service repeats the proof by itself, and after a difference it starts a new timeline from a snapshot of the primary. To run the same test now, use `etcd-syncer check`.',
    effect: 'stops',
    effectText: SERVICE_CONTINUES,
    appliesTo: APPLIES.etcdSource,
  },
} as const satisfies ErrorSection;
