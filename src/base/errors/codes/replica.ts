import { APPLIES } from '../../model/configuration.ts';
import { NEWEST_MINOR_VERSION } from '../../model/versions.ts';
import { CHOOSE_DATA, COMPARE_DATA } from './common-advice.ts';
import type { ErrorSection } from './description.ts';

const UNSTARTED_FAILBACK =
  'Start the promoted cluster, and the failback continues. If that cluster is lost for good, run `etcd-syncer failback --abort`, and move the clients to the old primary, which still has all its data.';
const REPLACE_MIRROR_MEMBER =
  'Replace the member that the message names, with `etcdctl member remove` and `member add`. Then run `etcd-syncer check`.';

/** Errors of the standby cluster in replica mode, where etcd-syncer is its raft leader. */
export const REPLICA_ERRORS = {
  ADOPTION_REFUSED: {
    what: 'etcd-syncer refused to make the destination a standby, and changed neither cluster.',
    why: "A standby loses its own data, so `run` adopts only a cluster without keys, leases, learners or users besides root and --dest-user. Its members must also reach the virtual members' ports.",
    action:
      'First check that --source-endpoints is the primary and --dest-endpoints the new cluster. Then do what the message says. `etcd-syncer preflight` repeats the checks, and lists the firewall rules.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  ADOPTION_WAITING: {
    what: 'etcd-syncer cannot make the destination a standby yet.',
    why: 'A member of the destination is not running, the primary is empty too, or another instance is adopting the cluster.',
    action:
      'Do what the message says, or start the members that it names. `run` continues by itself; repeat any other command.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  ADOPTION_FAILED: {
    what: 'An adoption, `rehearse --end` or `promote --undo` was rolled back. The cluster has its former members and all its data.',
    why: 'A client wrote to the cluster, a member failed, or the disk of --data-dir is too small.',
    action:
      'If a client wrote to it, check that --dest-endpoints names the right cluster, and keep clients away until it is a standby. Otherwise, fix the cause in the message, and repeat the command or start etcd-syncer again.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  PASSIVE_NOT_ENROLLED: {
    what: 'This instance has no virtual member in the standby yet, and so cannot take over.',
    why: "A new instance under --ha gets one from the active instance, once the standby is seeded and its members can reach the new instance's ports.",
    action:
      'Wait for a few seconds. If the error persists, do what the message says: start the instance that was active, open the ports that `etcd-syncer preflight` lists, or stop a surplus instance. If all other instances are lost, give this one the address of one of them, or fail over with `etcd-syncer promote --accept-loss --standby-only`. To start again at this address instead, run `etcd-syncer leave --release-standby` and `etcd-syncer adopt --overwrite`.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_UNREACHABLE: {
    what: 'etcd-syncer cannot reach the members of the standby cluster.',
    why: 'The members are not running yet, --dest-endpoints or --standby-peers is wrong, or there is a network or TLS problem.',
    action:
      "Check that the standby's etcd members are running, and start those that are down; etcd-syncer reconnects by itself. If they are running, test their URLs from etcd-syncer's host with `curl -v`, and fix what blocks them. If --dest-endpoints or --standby-peers does not list their URLs, correct it and restart etcd-syncer.",
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_MEMBERS: {
    what: "The standby cluster's membership is not what --mode=replica requires.",
    why: 'With both --standby-peers and --standby-listen-peer-urls, replica mode needs a cluster whose --initial-cluster lists n etcd servers and n + 1 virtual members, which are ports of etcd-syncer. An interrupted `leave --release-standby` leaves too few, until it is repeated. The message says what differs.',
    action:
      'If the data directory is new and the clusters have changed roles, the options may be swapped: erase nothing, and see "Swap the options" in docs/4-recover/troubleshooting.md. Otherwise, compare the standby\'s --initial-cluster with --standby-peers and --standby-listen-peer-urls. If one of etcd-syncer\'s options is wrong, correct it. If the standby was created wrongly, recreate it with the virtual members in its --initial-cluster. If it is an existing cluster whose data must stay, use --mode=mirror. Then start etcd-syncer again.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_VERSION: {
    what: '--mode=replica does not support this combination of etcd versions at the primary and the standby.',
    why: `Both clusters must run etcd 3.5 to ${NEWEST_MINOR_VERSION}, and the standby must run the primary's minor version or the next one. With auth enabled, the standby needs 3.5.6 or later.`,
    action: `Compare the versions with \`etcdctl endpoint status\` on both clusters. If either is newer than ${NEWEST_MINOR_VERSION}, upgrade etcd-syncer; until then, a failover needs \`etcd-syncer promote --standby-only\`. Otherwise run the standby on the primary's minor version or the next one, with a current patch release, then start etcd-syncer again. If that is not possible, or the primary runs 3.4, use --mode=mirror.`,
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_DOWNGRADE: {
    what: 'etcd-syncer rejected `etcdctl downgrade` at the standby. Replication is not affected.',
    why: "etcd's downgrade procedure is carried out by the cluster's leader, and at a standby that is etcd-syncer, which only raises the cluster version.",
    action:
      'Do not start the older etcd on the members\' current data directories. While the primary is healthy, reseed them on the older release, as in "Roll back an upgrade" in docs/3-operate/maintenance.md.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_PATCH_FIRST: {
    what: 'A member of the standby runs an etcd release that cannot be sent a snapshot while auth is enabled. If it falls behind or loses its disk, it cannot catch up.',
    why: 'Before 3.5.6, etcd does not restore its auth state correctly from a snapshot, and then rejects writes that the primary accepted.',
    action:
      "Restart the standby's members, one at a time, on the latest etcd 3.5 release. Leave etcd-syncer running.",
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_RELEASE_DIFFERS: {
    what: 'The etcd versions of the primary and the standby may apply some requests differently.',
    why: 'Between these releases, etcd changed which requests it rejects for lack of permission or space. If that ever makes the data differ, replication stops at the next compaction with STANDBY_DIVERGED.',
    action:
      'If an upgrade is in progress, finish it. If none is, plan to run the same etcd release on both sides; `etcdctl endpoint status` shows the releases. Leave etcd-syncer running.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_OTHER_SOURCE: {
    what: 'The standby cluster holds data from a different primary, so etcd-syncer does not overwrite it.',
    why: 'An option points to the wrong cluster, another etcd-syncer filled the standby, or the primary was recreated.',
    action: `Check that --source-endpoints and --dest-endpoints (or --standby-peers) name the right clusters, and correct them if not. If the primary was recreated, the standby may hold the last copy of the old data. ${CHOOSE_DATA.replica} Then start etcd-syncer again.`,
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_AHEAD: {
    what: 'The standby cluster has revisions that the primary does not have, so etcd-syncer does not overwrite it.',
    why: 'The primary was restored from a backup or has lost its latest writes, and the standby may hold the only copy. Less often, a member of the standby applied an entry that it should not have.',
    action: `Ask the primary's operators whether it was restored or lost data; if so, the standby has writes that the primary lacks. To see them, ${COMPARE_DATA}. ${CHOOSE_DATA.replica} Then start etcd-syncer again.`,
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_OVERWRITTEN: {
    what: "etcd-syncer has replaced data at the standby that may have been newer than the primary's, or could not save what it replaced. Replication continues.",
    why: "The primary could not prove that it still has every write that the standby had received, as after a restore or --force-new-cluster. Or etcd-syncer's disk was too full to save what an ordinary catch-up replaced.",
    action:
      'If the message names a folder, run `etcd-syncer undo --saved=FOLDER` to see the saved writes that the primary lacks, and add --apply to put them back. Then delete the folder, which ends the warning. If the disk was full, free some space.',
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
  STANDBY_SNAPSHOT_OLD: {
    what: 'A snapshot of the primary was not sent to the standby, because it is older than data that clients may already have read.',
    why: 'The primary member that provided the snapshot lags behind the other members, or is partitioned from them.',
    action:
      'No action is needed for a single occurrence: etcd-syncer requests another snapshot within a minute. If the error repeats, find the lagging member with `etcdctl --endpoints=SOURCE endpoint status --cluster`, and repair it, or restart etcd-syncer with only the other members in --source-endpoints.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_SNAPSHOT_REJECTED: {
    what: 'A member of the standby received a snapshot, but did not install it.',
    why: 'The member restarted before it had installed the snapshot, or the raft term changed during the transfer.',
    action:
      'No action is needed for a single occurrence: etcd-syncer sends the snapshot again. If the error repeats, check whether the member in the message keeps restarting, and search its log for `MsgSnap`.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_UNCOMPARED: {
    what: "etcd-syncer could not compare the standby's data with the primary's. Until it succeeds, a difference would go undetected.",
    why: 'The primary does not serve reads at --source-endpoints, or does not let --source-user read. In replica mode, the client ports of the standby may also fail to serve reads to the root role, a peer URL may fail to answer requests for /members/hashkv, or too few client ports of the primary answer to confirm a difference.',
    action:
      "After a start or a switchover, wait a few seconds for the first check. If the message has a URL, test it from etcd-syncer's host with `curl -v`, and fix what blocks it; no restart is needed. If the primary advertises peer URLs that this host cannot reach, restart etcd-syncer with reachable ones in --source-peers (docs/2-set-up/sizing.md).",
    actionIn: {
      raft: "From etcd-syncer's host, test the primary with `etcdctl --endpoints=SOURCE get x` and etcd-syncer's credentials, and fix what blocks it. If the primary has authentication enabled, give etcd-syncer a --source-user with the root role.",
    },
    effect: 'reported',
    appliesTo: ['raft', 'replica'],
  },
  STANDBY_DIFFERS: {
    what: "The primary's entries had another result at the standby than at the primary, or may have had. Replication continues and a failover is possible, but it might not give clients the primary's data.",
    why: 'In mirror mode, the primary runs an etcd release that applies some request in a way that etcd-syncer does not know, or it could not be asked about an ambiguous entry. In replica mode, the clusters run releases that check permissions differently (`STANDBY_RELEASE_DIFFERS`). In either mode, a database may be corrupt, or a member of the standby may have lost a write in a crash.',
    action:
      'Run the same etcd release on both sides, and check the primary with `etcdctl --endpoints=SOURCE endpoint hashkv --cluster`. Then stop each standby member that differs, move its etcd data directory aside, and start it as after a lost disk (docs/4-recover/troubleshooting.md#a-member-of-the-standby-has-lost-its-data). A standby with one member must be replaced with a new cluster. The member receives a snapshot, and the error clears once the data matches.',
    actionIn: {
      watch: REPLACE_MIRROR_MEMBER,
      zookeeper: REPLACE_MIRROR_MEMBER,
      raft: "If the message names a member of the standby, replace that member with `etcdctl member remove` and `member add`. Otherwise leave etcd-syncer running: it repairs the standby from a snapshot. That needs the root role at the primary: if the message says that permission is denied, restart etcd-syncer with such a --source-user. If it says that the repair waits, make the client ports of a majority of the primary's members reachable, or name a member that you trust in --reference-member. If the difference returns, upgrade etcd-syncer, or use --source=watch until a release knows the primary's version. Please report a bug with the message and that version.",
    },
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
  STANDBY_NOT_APPLYING: {
    what: 'A member has not applied the committed entries within 5 s, so it could not serve clients.',
    why: 'It is down, defragmenting, installing a snapshot or working through a backlog, or its disk hangs.',
    action:
      'Start the member in the message, or wait until it has finished its work. If the error persists, check its log and its disk.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_CLIENT_PORT: {
    what: "etcd-syncer cannot use a standby member's client port with the root role. It cannot read that member's revision, quota and alarms. If this affects all members, a failover cannot cancel open watches, whose clients then keep objects that were lost, and a reseeding that must save the standby's data waits.",
    why: "A firewall blocks the member's advertised client URL, or the member accepts none of etcd-syncer's certificates, or neither the certificate nor the primary's login has the root role. Or the member runs with --listen-client-http-urls, so that its client port serves no /metrics.",
    action:
      "Open the standby's client ports to etcd-syncer, and run its members without --listen-client-http-urls. If they need other URLs or certificates, set --dest-endpoints, --dest-cacert, --dest-cert and --dest-key, and restart etcd-syncer.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_FORWARDS: {
    what: "Writes at the standby are forwarded to the primary, which trusts the user name in them. Access to a standby member's peer port, or a root certificate that the standby accepts, therefore grants root at the primary.",
    why: '--forward-writes is set, or a switchover or failback has turned it on.',
    action:
      "Protect the standby's client and peer ports as you protect the primary's, or restart etcd-syncer with --forward-writes=false.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_KEEPALIVES: {
    what: "etcd-syncer cannot forward keepalives or writes to the primary's leader; the message says which. The leases of the standby's clients will expire, or their writes time out.",
    why: "A firewall blocks new connections to the leader's peer URLs, a proxy does not pass the paths /leases and /raft, or the link to the primary is overloaded.",
    action:
      'Make a peer URL of every primary member reachable from etcd-syncer, or move the clients to the primary.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_INDEX_GAP: {
    what: "The clusters' raft indexes differ. A client that takes a simple token to the cluster with the lower index gets no response, and so does not log in again. JWTs and client certificates are unaffected.",
    why: "Logins and health checks at the standby raise only its index. etcd-syncer raises the primary's index only while it forwards writes, and at a limited rate.",
    action:
      'Restart the clients that you move, or run etcd with JWTs. A lower index at the standby is raised automatically, unless the gap exceeds 50 million: in that case, stop etcd-syncer, delete standby.json in its data directory, and restart it to reseed the standby.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_ALARM: {
    what: "A CORRUPT alarm makes the cluster's members reject all reads and writes.",
    why: 'The primary raised the alarm, and the standby inherits its alarms.',
    action:
      "Run `etcdctl --endpoints=SOURCE endpoint hashkv --cluster`, and replace the member that differs. Then run `etcdctl --endpoints=SOURCE alarm disarm`, which also clears the standby's alarm.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_SPACE: {
    what: "A member of the standby has a lower quota than the primary's members, or has exceeded its quota.",
    why: "That member's --quota-backend-bytes is too low. Replication continues, but a standby that is over its quota rejects writes after a failover.",
    action:
      "Restart the standby member in the message with a higher --quota-backend-bytes: well above the size of its database, and at least the primary's, which the metric `etcd_server_quota_backend_bytes` shows. Leave etcd-syncer running: it keeps the standby's members from raising NOSPACE. After a promotion, also run `etcdctl --endpoints=DESTINATION alarm disarm`.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_CHANGE_REFUSED: {
    what: 'etcd-syncer refused a membership change at the standby.',
    why: 'The message gives the reason. Besides its etcd servers, the standby has virtual members, which are ports of etcd-syncer. They must remain the majority, so that etcd-syncer stays the leader, and most of the etcd servers must be running after the change. etcdctl reports every refusal as "can only promote a learner member".',
    action:
      'Follow the message, and repeat the command. Change one member at a time, and start a new member before you add the next. etcd-syncer adds and removes virtual members itself, so leave those alone, except to retire a stopped instance: in `etcdctl member list`, their names begin with etcd-syncer-of. Replication is not affected.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  SWITCHOVER_PORTS: {
    what: 'The ports for a switchover are too few, or unusable. Replication and `promote` do not need them.',
    why: 'A switchover adds virtual members to the primary: one more than it has voting members, each with a port of etcd-syncer that the primary can reach.',
    action:
      'If you want to switch over, widen or move --virtual-member-ports, or correct the --switchover-* URLs that override it, and restart etcd-syncer. Otherwise, do nothing.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  SWITCHOVER_REFUSED: {
    what: 'etcd-syncer refused a `switchover` command, and changed nothing.',
    why: 'A switchover needs two healthy clusters and free ports for the virtual members that it adds to the primary. `--abort` and `--force` apply only at certain steps.',
    action:
      'Do what the message says for each reason, and repeat the command. `etcd-syncer switchover --dry-run` lists the reasons without changing anything.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  RELEASE_REFUSED: {
    what: 'etcd-syncer refused `release` or `leave`, because a cluster could become a second primary, or replication would continue.',
    why: 'The switchover has passed its point of no return, the other cluster has been promoted, or an etcd-syncer is still working on this one.',
    action:
      'Do what the message says. If `release` finds that this cluster has become the standby, move the clients to the other one. Only if that is lost for good, fence it and run `etcd-syncer promote --accept-loss --standby-only --mode=replica --standby-peers=URL` against this one.',
    actionIn: { raft: 'Stop every instance, and repeat `etcd-syncer leave`.' },
    effect: 'stops',
    appliesTo: ['raft', 'replica'],
  },
  SWITCHOVER_FAILED: {
    what: 'A switchover did not end with the roles swapped. Usually it was rolled back: both clusters have their previous roles, and no write was lost. If a cluster was promoted, forced, restored or erased meanwhile, it may have stopped without a rollback, and a cluster may have no leader.',
    why: "A member failed or was too slow, the primary's members could not connect to --virtual-member-ports, etcd-syncer was restarted, or an operator aborted it. It also stops if finishing would create a second primary. The message says which.",
    action:
      'If the message names a next step, follow it, and do not repeat the switchover. Otherwise it was rolled back, and replication continues: fix the cause, and repeat the command.',
    effect: 'reported',
    exception:
      'if finishing an interrupted switchover could create a second primary, `run` exits with code 3',
    appliesTo: ['replica'],
  },
  SWITCHOVER_UNDER_WAY: {
    what: 'The command was refused because a switchover is in progress.',
    why: 'A switchover usually ends within seconds, but it waits if a cluster has lost most of its members.',
    action:
      'Run `etcd-syncer status` to see what the switchover is waiting for, and start the members that are down. To roll it back instead, run `etcd-syncer switchover --abort`. If that is too late and the primary is down for good, run `etcd-syncer switchover --force`.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  FAILBACK_REFUSED: {
    what: 'etcd-syncer refused a `failback` command, and changed nothing.',
    why: 'A failback needs an etcd source, a finished promotion, and root access to both clusters. In replica mode, it also needs all their members, and free ports for the virtual members that it adds to the old primary. `--abort` applies until the old primary is being overwritten.',
    action:
      'Do what the message says for each reason, and repeat the command. `etcd-syncer failback --dry-run` lists the reasons without changing anything. If you restart etcd-syncer to change an option, add --after-promote.',
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
  FAILBACK_FAILED: {
    what: 'A failback failed, or was rolled back. The old primary has all its data, and accepts writes.',
    why: "A member failed, the disk of --data-dir is too small, or another command interfered. In replica mode, the old primary's members may also be unable to connect to --virtual-member-ports, or the promoted cluster may have lost data. The message says which.",
    action:
      'Keep clients away from the old primary, fix the cause in the message, and run `etcd-syncer failback` again. If you restart etcd-syncer to change an option, add --after-promote.',
    effect: 'reported',
    appliesTo: APPLIES.etcdPair,
  },
  FAILBACK_UNDER_WAY: {
    what: 'The command was refused because a failback is in progress.',
    why: "The old primary is being saved or overwritten, so it does not have the promoted cluster's data yet.",
    action:
      'Run `etcd-syncer failback` to follow it and see what it is waiting for, and start the members that are down. Until the data is saved, `etcd-syncer failback --abort` rolls it back. If the promoted cluster is lost for good after that, stop etcd-syncer. Then run `etcd-syncer release` at the old primary: see "If a failback is interrupted" in docs/4-recover/failback.md.',
    actionIn: { raft: UNSTARTED_FAILBACK, watch: UNSTARTED_FAILBACK },
    effect: 'reported',
    appliesTo: ['raft', 'watch', 'replica'],
  },
  STANDBY_INDEPENDENT: {
    what: "A standby member runs as an independent cluster. It lacks the primary's data, and any writes that it accepts never reach the primary.",
    why: 'It was started with an empty data directory and an --initial-cluster without the virtual members, such as the one that it had before a switchover.',
    action:
      'If the whole standby is empty, `run` adopts it again, unless --standby-peers and --standby-listen-peer-urls are both set. If it was restored as a whole, `run` then stops, and names the command that replaces its data. Otherwise stop the member now, and move its data directory aside: it holds any writes that clients made there. Start it with an --initial-cluster that includes the virtual members, as in docs/4-recover/troubleshooting.md#a-member-of-the-standby-has-lost-its-data. Then restart its clients.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_CLIENT_URLS: {
    what: "The standby's member list has no client URL for a running member. Clients that discover endpoints, such as Patroni, cannot find it, and a switchover is refused.",
    why: 'A snapshot from an earlier release of etcd-syncer erased the URL at every member, and etcd publishes it only when it starts.',
    action: 'Restart the named members, one at a time. They keep their data.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_NOT_DIALED: {
    what: 'No etcd member of the standby cluster has connected to etcd-syncer.',
    why: "The standby lists etcd-syncer's ports as additional (virtual) members. Those URLs do not lead to --virtual-member-ports (or --standby-listen-peer-urls) on this host, a firewall blocks them, the certificate is rejected, or another etcd-syncer is listening there.",
    action:
      "From a standby member's host, run `curl -v` on each URL in the message, and fix what blocks it. If the URLs respond, search that member's log for TLS errors. Restart etcd-syncer only if you change its ports.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_LED: {
    what: 'The members of the standby cluster follow another leader, so this etcd-syncer is not replicating.',
    why: 'A second etcd-syncer is leading the standby, or was until a moment ago. The message may instead say that another process has started a promotion, and how to finish it.',
    action:
      'Look for a second etcd-syncer with the same standby (`pgrep -af etcd-syncer` on each host where it is installed), and run `etcd-syncer status` there. If that one is `replicating` from the right primary, disable this one. Otherwise, stop that one. Once the other process is gone, this one takes over by itself.',
    effect: 'reported',
    effectText:
      'etcd-syncer keeps running, but changes nothing at the standby while the other process leads it',
    appliesTo: ['replica'],
  },
  STANDBY_BEGINS_ANEW: {
    what: "etcd-syncer is sending a new snapshot to every member of the standby. Until it is installed, the standby lacks the primary's recent writes.",
    why: 'The standby has entries that etcd-syncer has no record of: its --data-dir is an old copy, or another etcd-syncer has led the standby.',
    action:
      'Leave this etcd-syncer running, and avoid a failover until `etcd-syncer status` says that the standby is keeping up. If a second etcd-syncer uses the same standby, stop that one. To avoid a repeat, never restore --data-dir from a backup.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_REMOVED: {
    what: 'The standby cluster no longer has etcd-syncer among its members, so replication to it has ended.',
    why: 'A failover or switchover made the standby independent (`etcd-syncer promote` or `etcd --force-new-cluster`), or etcd-syncer was removed there with `etcdctl member remove`.',
    action:
      'Do not erase the standby: clients may be using it. After `etcd-syncer promote`, start etcd-syncer with --after-promote, so that it watches the old primary, and run `etcd-syncer failback` once that is back. If the standby was made independent in another way, disable the etcd-syncer service, so that it is not restarted. If the primary still needs a standby, create a new one as in docs/2-set-up/standby.md.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_DIVERGED: {
    what: 'A member of the standby holds different data than the primary at the same revision, so replication has stopped.',
    why: 'Either side has a corrupt database, an etcd 3.5 member restarted while an alarm was raised, or etcd-syncer has a bug.',
    action:
      "Run `etcdctl --endpoints=SOURCE endpoint hashkv --cluster`. If its members differ, replace the faulty one first. Once they agree, run `etcd-syncer adopt --overwrite=CLUSTER_ID`, which saves the standby's data. Then restart etcd-syncer, which overwrites every member of the standby with the primary's data. A restart alone does not clear the error. Please report the incident.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_SOURCE_DIVIDED: {
    what: "The primary's members hold different data. etcd-syncer uses no snapshot or repair from a member that the others contradict. Without a majority, a catch-up waits, and a command that reads from the cluster fails.",
    why: "A member's database is corrupt, or the members applied a transaction differently, which etcd up to 3.6 can do if it contains a rejected read.",
    action:
      "Run `etcdctl --endpoints=SOURCE endpoint hashkv --cluster` to see which members differ. Back up one member of each hash (`etcdctl snapshot save FILE`). The majority's data is usually correct; to be sure, read the keys that matter on each member (`etcdctl --endpoints=URL get --prefix KEY --consistency=s`). Then replace the members with wrong data one at a time. If a command has failed, repeat it then, or pass it the backup that you trust with --snapshot. If the service reports this, leave it running. If its catch-up waits, start the members that are down, move the leadership to a member of the majority (`etcdctl --endpoints=SOURCE move-leader ID`), and list such a member in --source-endpoints.",
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
  STANDBY_ENTRY: {
    what: "The primary's log has an entry that etcd-syncer does not recognize, and that could crash the standby's members.",
    why: 'The primary runs a newer etcd than this version of etcd-syncer supports, or its log is corrupt. The standby has not received the entry.',
    action:
      "Compare the primary's version (`etcdctl --endpoints=SOURCE endpoint status`) with docs/reference/limits.md. If it is newer, upgrade etcd-syncer and start it again. If it is supported, report a bug with the message.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
} as const satisfies ErrorSection;
