import assert from 'node:assert/strict';
import type { CheckName } from '../../../src/base/errors/check-name.ts';
import type { Finding } from '../../../src/base/errors/finding.ts';
import { required } from '../../../src/base/util/required.ts';
import type { StoredFile } from '../machine/disk.ts';
import { type Action, inTurn } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { found, withRelease } from './steps/clusters.ts';
import { begin, type Line, must, spawn, UNDO } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { put } from './steps/keys.ts';
import { serviceOf, whileKilled, whileStopped } from './steps/machines.ts';
import { firewall } from './steps/network.ts';
import { kill, start } from './steps/power.ts';
import { rehearse } from './steps/rehearsals.ts';
import {
  failOverFrom,
  SWITCHOVER_FILE,
  untilFailbackIsDue,
  untilRecorded,
} from './steps/reversals.ts';

/* Each script causes faults that `preflight` or the kit's test must find. */

const KIT_TEST = '--standby-only';

/** Expects a finding of each check with this code, or with this state if it has no code. */
const finds =
  (expected: Partial<Record<CheckName, string>>, flags: Line = []): Action =>
  async stage => {
    const { stdout, stderr } = await spawn(serviceOf(stage), ['preflight --json', flags]).ended;
    assert.notEqual(stdout, '', stderr);
    const findings: Finding[] = JSON.parse(stdout).findings;
    for (const [name, result] of Object.entries(expected)) {
      const isFound = findings.some(
        ({ check, state, code }) => check === name && (code ?? state) === result,
      );
      assert(isFound, `"${name}" is not ${result}: ${JSON.stringify(findings)}`);
    }
  };

/** The members keep dialing the advertised ports, at which nothing listens. */
const unreachableAt = (flag: string): Line => `--${flag}listen-peer-urls=http://s0:1`;

feature(
  'preflight-of-wrong-addresses',
  'preflight finds mixed endpoints, a swapped pair, and a peer port that no member reaches',
  ['mirror'],
  [
    quiet,
    found('c'),
    finds({ 'source endpoints': 'CONFIG_INVALID' }, '--source-endpoints=a1:2379,c1:2379'),
    finds({ 'destination endpoints': 'CONFIG_INVALID' }, '--dest-endpoints=b1:2379,c1:2379'),
    finds(
      { 'other etcd-syncers': 'PAIR_REVERSED' },
      '--source-endpoints=b1:2379 --dest-endpoints=a1:2379 --data-dir=/other',
    ),
    whileStopped(
      finds({ 'source reaches us': 'PEER_NOT_DIALED' }, [
        unreachableAt(''),
        '--initial-advertise-peer-urls=http://s0:2390',
      ]),
    ),
  ],
);

feature(
  'preflight-of-damaged-log',
  'preflight finds damage to the local log, with which the service would not start',
  ['mirror'],
  [
    put('a', 'doc/x', 'intact'),
    quiet,
    whileStopped(finds({ 'local log': 'ok' }), async stage => {
      const { disk } = serviceOf(stage);
      const path = required(
        disk.below(`${DATA_DIR}/log`).find(each => disk.text(each)?.includes('intact')),
        'the segment',
      );
      const { contents } = disk.entries.get(path) as StoredFile;
      const damaged = Buffer.from(contents);
      damaged.write('broken', damaged.indexOf('intact'));
      disk.put(path, damaged);
      await finds({ 'local log': 'LOG_DAMAGED' })(stage);
      disk.put(path, contents);
    }),
  ],
);

feature(
  'preflight-of-releases',
  'preflight finds releases of etcd that are unknown, or lack a fix or a feature',
  ['mirror'],
  [
    quiet,
    whileStopped(
      withRelease('primary', '3.99.0', finds({ 'source members': 'SOURCE_UNSUPPORTED_VERSION' })),
      withRelease(
        'primary',
        '3.5.9',
        finds({ 'source upgrade': 'SOURCE_PATCH_FIRST' }),
        finds({ 'source release': 'SOURCE_EVENTS_LOST' }, '--source=watch'),
      ),
      withRelease('standby', '3.4.23', finds({ passwords: 'AUTH_PASSWORD_UNKNOWN' })),
    ),
  ],
  { auth: 'from the start' },
);

feature(
  'preflight-of-failing-requests',
  'preflight reports the requests that it needs and a firewall stops',
  ['mirror'],
  [
    quiet,
    whileStopped(
      firewall([/^b1:2379.*KV\/Txn/, 'refusal'], [/^a1:2379.*LeaseLeases/, 'refusal']),
      finds({ limits: 'DEST_UNREACHABLE', 'without a seat': 'skipped' }),
      firewall(),
    ),
  ],
);

const withFullDisk =
  (...actions: Action[]): Action =>
  async stage => {
    const { disk } = serviceOf(stage);
    const { freeBytes } = disk;
    disk.freeBytes = 0;
    await inTurn(...actions)(stage);
    disk.freeBytes = freeBytes;
  };

feature(
  'preflight-of-full-disk',
  'preflight finds a disk without room for a snapshot',
  ['mirror'],
  [
    quiet,
    whileStopped(
      withFullDisk(finds({ 'snapshot space': 'DISK_SPACE', 'disk space': 'DISK_SPACE' })),
    ),
  ],
);

feature(
  'preflight-of-replica',
  "preflight finds the faults of a replica's standby, ports and record",
  ['replica'],
  [
    quiet,
    whileStopped(
      withRelease('standby', '3.5.30', finds({ 'standby releases': 'STANDBY_VERSION' })),
      finds(
        { switchover: 'SWITCHOVER_PORTS', forwarding: 'STANDBY_FORWARDS' },
        '--switchover-listen-peer-urls=http://s0:1 --forward-writes',
      ),
      finds({ 'standby reaches us': 'STANDBY_NOT_DIALED' }, unreachableAt('standby-')),
      kill('standby'),
      finds({ 'standby members': 'PEER_UNREACHABLE' }),
      start('standby'),
      async stage => serviceOf(stage).disk.put(SWITCHOVER_FILE, '{'),
      finds({ direction: 'DATA_DIR' }),
      removeFile(SWITCHOVER_FILE),
    ),
  ],
);

feature(
  'preflight-in-operations',
  'preflight says that it cannot check the clusters during a rehearsal or a failback',
  ['replica'],
  [
    quiet,
    rehearse(),
    finds({ rehearsal: 'PROMOTE_UNDER_WAY' }),
    finds({ role: 'STANDBY_MEMBERS' }, KIT_TEST),
    must(UNDO),
    quiet,
    failOverFrom('a'),
    untilFailbackIsDue,
    begin('failback --yes'),
    untilRecorded('fencing'),
    whileKilled(finds({ failback: 'FAILBACK_UNDER_WAY' })),
  ],
);

const refuseTemporaryFolders: Action = async ({ world }) => {
  world.network.failureOf = (_, call) => (call.startsWith('mkd') ? 'refusal' : undefined);
};

feature(
  'kit-test-of-replica',
  "the kit's test finds a blocked peer port, and a host that cannot create temporary files",
  ['replica'],
  [
    quiet,
    whileStopped(
      firewall([/^b3:2380/, 'refusal']),
      finds({ 'peer ports': 'PEER_UNREACHABLE' }, KIT_TEST),
      refuseTemporaryFolders,
      finds({ 'temporary files': 'DATA_DIR' }, KIT_TEST),
      firewall(),
    ),
  ],
  { sizes: [1, 3] },
);

feature(
  'kit-test-of-mirror',
  "the kit's test finds a standby that needs no login",
  ['mirror'],
  [quiet, finds({ auth: 'AUTH_HELD' }, [KIT_TEST, '--source-user=root:password'])],
);
