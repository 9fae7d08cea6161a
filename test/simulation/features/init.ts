import assert from 'node:assert/strict';
import { parse } from 'yaml';
import type { Finding } from '../../../src/base/errors/finding.ts';
import { required } from '../../../src/base/util/required.ts';
import { PROBE_PORT } from '../../../src/cli/fence/rules.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { makeDirectories } from '../edge/disk-calls.ts';
import { Host } from '../machine/host.ts';
import { Socket } from '../machine/socket.ts';
import { type Action, inTurn } from '../world/actions.ts';
import type { Options, Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import { change, hasChanged, replicatesFrom } from './steps/changes.ts';
import { quiet } from './steps/clients.ts';
import { clusterOf, leavesUnchanged, memberOf, type Side } from './steps/clusters.ts';
import {
  END_REHEARSAL,
  type Ending,
  EXIT_REFUSED,
  FAILOVER,
  json,
  type Line,
  type Mention,
  run,
  STANDBY_ONLY,
  spawn,
  succeeds,
} from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import { put, untilHas } from './steps/keys.ts';
import { grant } from './steps/leases.ts';
import { addBareMachine, configure, machineOf, serviceOf, whileStopped } from './steps/machines.ts';
import { addLearner } from './steps/members.ts';
import { firewall, withPortTaken } from './steps/network.ts';
import { withNewPair } from './steps/pairs.ts';
import { kill, start, startAll } from './steps/power.ts';
import { promotes } from './steps/promotions.ts';
import { rehearse } from './steps/rehearsals.ts';
import { untilEqual } from './steps/replication.ts';
import { quietly, switchOver } from './steps/reversals.ts';
import { untilCanFailOver, untilStatus } from './steps/status.ts';

/* Setting up a pair: `init`, `preflight`, and the emergency kit. */

const [URL_A, URL_B] = ['http://a1:2379', 'http://b1:2379'];
/** A host that is up, and a port at which nothing listens. */
const CLOSED_URL = 'http://a1:1';

/** Adds the machine at which the operator works. It has no options and no service. */
const addHost: Action = async stage =>
  void stage.world.machines.push(addBareMachine(stage, { 'data-dir': undefined }));
const hostOf = (stage: Stage): Service => machineOf(stage, 'kit1');

const atHost =
  (line: Line, expected: Ending = 0, ...mentions: Mention[]): Action =>
  stage =>
    run(hostOf(stage), line, expected, ...mentions);

const FILE = '/etcd-syncer.yaml';
/** With renamed keys, `init` sets up no gateway, for which it would need TLS. */
const RENAMING = '--dest-prefix=/copy';
const PREFIX = '--prefix=/own/ --dest-prefix=/copy/own/';
const initFrom = (source: string): string =>
  `init --out=${FILE} --source-endpoints=${source} --dest-endpoints=${URL_B}`;
const INIT = [initFrom(URL_A), RENAMING];

/** Runs the actions with two empty clusters, and a host that has never run etcd-syncer. */
const atNewSite = (...actions: Action[]): Action => withNewPair({}, addHost, ...actions);

const init = (flags: Line = [], expected: Ending = 0, ...mentions: Mention[]): Action =>
  atHost([INIT, flags], expected, ...mentions);

const hasWritten =
  (expected: Options): Action =>
  async stage => {
    const written = parse(required(hostOf(stage).disk.text(FILE), FILE));
    assert.deepEqual(written, { ...written, ...expected });
  };

const hasWrittenNothing: Action = async stage =>
  assert.deepEqual(hostOf(stage).disk.below('/'), ['/config.yaml']);

/** Runs the service with the written file, until the standby has exactly these keys and a new one. */
const replicatesAsWritten =
  (expected = {}): Action =>
  async stage => {
    const { process } = spawn(hostOf(stage), `run --config=${FILE}`);
    await put('a', '/own/new')(stage);
    await untilHas('b', '/copy/own/', { ...expected, new: '1' })(stage);
    process.crash();
  };

const BALANCER_URL = 'http://balancer:2379';

/** Forwards each connection to the first primary. */
const addBalancer: Action = async stage => {
  const balancer = new Host(stage.world.network, 'balancer');
  balancer.start();
  balancer.listeners.set(2379, client => {
    const member = new Socket(balancer, memberOf(stage, 'a'), 2379);
    client.onPacket = packet => member.send(packet);
    client.onClosed = () => member.destroy();
    member.onClosed = () => client.destroy();
    member.onPacket = packet => {
      client.send(packet);
      if (packet.isLast) for (const socket of [client, member]) socket.close();
    };
  });
};

feature(
  'init-with-used-standby',
  "init needs a decision about a standby's keys, unless they are the pair's own",
  ['mirror'],
  [
    atNewSite(
      put('b', '/copy/own/theirs'),
      init('--on-nonempty=prune', 'DEST_NOT_EMPTY', 'swapped'),
      put('a', '/own/ours'),
      init([], 'DEST_NOT_EMPTY', '"/copy/own/theirs"', '--on-nonempty=merge'),
      hasWrittenNothing,
      init('--on-nonempty=merge'),
      replicatesAsWritten({ ours: '1', theirs: '1' }),
      async stage => {
        await spawn(hostOf(stage), [INIT, '--out=/again.yaml']).ended;
        assert(hostOf(stage).disk.text('/again.yaml'), 'there is no second file');
      },
    ),
  ],
);

feature(
  'init-refusals',
  'init keeps an existing file, and writes none for mixed endpoints or a used Kubernetes standby',
  ['mirror'],
  [
    atNewSite(
      put('a', '/registry/namespaces/default'),
      put('b', '/registry/namespaces/default'),
      atHost(initFrom(URL_A), 'DEST_NOT_EMPTY', '--mode=replica'),
      ...MODES.map(mode =>
        atHost(
          [initFrom(`${URL_A},${URL_B}`), `--mode=${mode}`],
          'CONFIG_INVALID',
          /different\s+clusters/,
        ),
      ),
      hasWrittenNothing,
      async stage => hostOf(stage).disk.put(FILE, 'mine'),
      init([], 'CONFIG_FILE', FILE),
      async stage => assert.equal(hostOf(stage).disk.text(FILE), 'mine'),
    ),
  ],
);

feature(
  'init-behind-balancer',
  "init replaces a load balancer's address with the primary's own",
  ['mirror'],
  [
    atNewSite(
      addBalancer,
      atHost([initFrom(BALANCER_URL), RENAMING], 0, BALANCER_URL),
      hasWritten({ 'source-endpoints': [URL_A] }),
    ),
  ],
);

feature(
  'init-with-taken-learner-slot',
  "init chooses a watch if another learner occupies the primary's slot",
  ['mirror'],
  [
    atNewSite(
      addLearner('http://s0:1'),
      init([], 0, 'learner slot'),
      hasWritten({ source: 'watch' }),
      replicatesAsWritten(),
    ),
  ],
);

feature(
  'init-with-prefix',
  'init chooses a watch for a prefix',
  ['mirror'],
  [
    atNewSite(
      atHost([initFrom(URL_A), PREFIX]),
      hasWritten({ source: 'watch' }),
      replicatesAsWritten(),
    ),
  ],
);

feature(
  'init-again-with-prefix',
  'a repeated init keeps the learner that wrote the checkpoint',
  ['mirror'],
  [
    atNewSite(
      atHost([initFrom(URL_A), PREFIX, '--source=raft']),
      replicatesAsWritten(),
      async stage => {
        await spawn(hostOf(stage), [initFrom(URL_A), PREFIX, '--out=/again.yaml']).ended;
        assert.match(hostOf(stage).disk.text('/again.yaml') ?? '', /^source: raft$/m);
      },
    ),
  ],
);

feature(
  'init-with-lease-at-standby',
  'the mirror that init configures starts although the standby has a lease',
  ['mirror'],
  [atNewSite(grant('b', 600), init(), replicatesAsWritten())],
);

feature(
  'init-with-earlier-history',
  "init's summary counts a warning about an earlier pair's history",
  ['mirror'],
  [
    atNewSite(put('a', '/own/key'), async stage => {
      const host = hostOf(stage);
      makeDirectories(host.disk, new DataDir('/etcd-syncer.data').timelines, true);
      const { output } = await run(host, [INIT, '--source=watch'], 0, 'but see the warnings');
      assert.deepEqual(output.match(/(?<=^WARNING +)\w+/gm), ['history']);
    }),
  ],
);

feature(
  'first-write-to-empty-pair',
  'with two empty clusters, replication starts with the first write',
  ['replica'],
  [withNewPair({}, start('s0'), wait(10), replicatesFrom('a'))],
);

/** Expects each named check to end with this code or state, or with both, as in `warning CODE`. */
const preflight =
  (flags: Line, checks: Record<string, string>, exitCode = 0): Action =>
  async stage => {
    const report = await json(serviceOf(stage), ['preflight', flags], exitCode);
    const findings: Finding[] = report.findings;
    for (const [name, expected] of Object.entries(checks)) {
      const found = findings.findLast(({ check }) => check === name);
      const { state, code, text } = required(found, `the check "${name}"`);
      assert(
        [code ?? state, `${state} ${code}`].includes(expected),
        `${name}: ${state} ${code} ${text}`,
      );
    }
  };

feature(
  'preflight-in-each-state',
  'preflight changes nothing during replication, and reports a `leave` and a promotion',
  ['mirror'],
  [
    quiet,
    leavesUnchanged(
      'a',
      preflight([], { 'http port': 'skipped', 'source reaches us': 'skipped' }),
      succeeds('preflight --verbose', /checkpoint of this primary at index \d/),
    ),
    whileStopped(
      succeeds('leave'),
      preflight([], { 'data directory': 'SEAT_LEFT' }, EXIT_REFUSED),
      promotes(FAILOVER),
      preflight([], { 'destination contents': 'warning DEST_PROMOTED' }, EXIT_REFUSED),
      configure('s0', { 'after-promote': false }),
      preflight([], { 'destination contents': 'error DEST_PROMOTED' }, EXIT_REFUSED),
      configure('s0', { 'after-promote': true }),
    ),
  ],
);

feature(
  'preflight-error-codes',
  'preflight reports the codes that a start would fail with',
  ['mirror'],
  [
    withNewPair(
      {},
      put('b', 'foreign'),
      put('a', 'rke2/apiaddresses', '[]'),
      addLearner(),
      whileStopped(
        preflight(
          '--listen-peer-urls=http://s0:1',
          {
            'source managed by': 'SEAT_PROMOTED',
            seat: 'SEAT_SLOT_TAKEN',
            'source reaches us': 'skipped',
            'destination contents': 'error DEST_NOT_EMPTY',
          },
          EXIT_REFUSED,
        ),
        preflight('--on-nonempty=merge', { 'destination contents': 'DEST_NOT_EMPTY' }),
        preflight(
          `--dest-endpoints=${URL_A}`,
          { 'destination health': 'SAME_CLUSTER' },
          EXIT_REFUSED,
        ),
        preflight(
          `--source-endpoints=${CLOSED_URL} --dest-endpoints=${CLOSED_URL}`,
          {
            source: 'SOURCE_UNREACHABLE',
            'destination members': 'PEER_UNREACHABLE',
            destination: 'unknown',
          },
          EXIT_REFUSED,
        ),
        kill('s0'),
      ),
    ),
  ],
);

feature(
  'preflight-with-first-endpoint-down',
  'a first endpoint that is down fails no check of preflight',
  ['mirror', 'watch'],
  [
    withNewPair(
      {},
      whileStopped(
        preflight(
          `--source-endpoints=${CLOSED_URL},${URL_A} --dest-endpoints=${CLOSED_URL},${URL_B} --prefix=/a/`,
          {},
        ),
        kill('s0'),
      ),
    ),
  ],
);

feature(
  'preflight-not-confirmed',
  'preflight does not pass if a read fails, or if another program has its ports',
  ['mirror'],
  [
    quiet,
    whileStopped(
      withPortTaken('s0', 9380, preflight([], { 'http port': 'unknown' }, EXIT_REFUSED)),
      withPortTaken('s0', 2390, preflight([], { 'source reaches us': 'unknown' }, EXIT_REFUSED)),
      preflight([], { 'source v2 API': 'ok' }),
      firewall([/^a\d:2379.*v2\/keys/, 'timeout']),
      preflight([], { 'source v2 API': 'unknown' }, EXIT_REFUSED),
      firewall([/^a\d:2379.*KV\/Range/, 'refusal']),
      preflight([], { 'source managed by': 'unknown', Kubernetes: 'unknown' }, EXIT_REFUSED),
      firewall(),
    ),
  ],
);

feature(
  'preflight-during-rehearsal',
  "preflight does not pass while a replica's rehearsal keeps it from checking the clusters",
  ['replica'],
  [
    quiet,
    preflight([], { standby: 'ok' }),
    rehearse(),
    preflight([], { standby: 'unknown' }, EXIT_REFUSED),
    succeeds(END_REHEARSAL),
  ],
);

feature(
  'preflight-of-watch',
  'preflight notes that a watch does not compact the standby, and passes',
  ['watch'],
  [preflight([], { compaction: 'notice' })],
);

const KIT_FOLDER = '/config.emergency-kit';
const KIT = `--config=${KIT_FOLDER}/config.yaml`;

/** Writes the kit at the service's host, and copies it to the operator's. */
const copyKit = (edit = (text: string) => text): Action =>
  inTurn(succeeds('init --renew'), addHost, async stage => {
    const [from, to] = [serviceOf(stage).disk, hostOf(stage).disk];
    makeDirectories(to, KIT_FOLDER);
    for (const path of from.below(KIT_FOLDER)) to.put(path, edit(required(from.text(path), path)));
  });

const kitIsReady = (): Action => atHost(['status --exit-code', KIT]);

/** Expects rules that block exactly the members of this cluster. */
const fences =
  (side: Side, machine: 'kit1' | 's0' = 'kit1'): Action =>
  async stage => {
    const { stdout } = await run(machineOf(stage, machine), ['fence', machine === 's0' ? [] : KIT]);
    assert.deepEqual(
      stdout.match(/\w+ \. \d+/g),
      clusterOf(stage, side).members.map(({ address }) => `${address} . 2379`),
    );
  };

/** The promoted cluster has the last write, and accepts another. */
const failsOverTo = (side: Side): Action =>
  inTurn(
    promotes([STANDBY_ONLY, KIT], {}, 'kit1'),
    hasChanged(side, { color: 'blue' }),
    change(side, 'color=red'),
  );

const lastWriteAt = (side: Side): Action => inTurn(change(side, 'color=blue'), untilEqual, wait(2));

feature('kit-failover', 'a kit fences and fails over, but runs no service', MODES, [
  quiet,
  lastWriteAt('a'),
  copyKit(),
  atHost(['preflight', KIT], 0, /^Ready: \d check/m),
  ...['run', 'promote'].map(command =>
    atHost([command, KIT], 'CONFIG_INVALID', `${STANDBY_ONLY} ${KIT}`),
  ),
  kill('s0'),
  kill('a'),
  async stage => {
    const { kit } = await json(hostOf(stage), ['status', KIT]);
    assert.deepEqual([kit.primary.state, kit.failover.state], ['bad', 'good']);
  },
  fences('a'),
  failsOverTo('b'),
  startAll,
]);

const editKit =
  (edit: (text: string) => string): Action =>
  async stage => {
    const { disk } = hostOf(stage);
    const path = `${KIT_FOLDER}/config.yaml`;
    disk.put(path, edit(required(disk.text(path), path)));
  };

const kitWarns =
  (text: string): Action =>
  async stage => {
    const { verdict } = await json(hostOf(stage), ['status --exit-code', KIT], 1);
    assert(verdict.text.includes(text), verdict.text);
  };

feature(
  'kit-out-of-date',
  "the kit's status finds a member that it lacks, a dead address, and a login that fails",
  ['mirror'],
  [
    quiet,
    copyKit(),
    kitWarns('would miss http://a2:2379, http://a3:2379'),
    editKit(text => text.replace(URL_A, `${URL_A},${CLOSED_URL}`)),
    kitWarns(`names ${CLOSED_URL}, where nothing responds`),
    editKit(text => text.replace(/^source-user:.*/m, 'source-user: nobody:wrong')),
    kitWarns('cannot use the primary'),
  ],
  { sizes: [3, 1], hasOneEndpoint: true, auth: 'from the start' },
);

feature(
  'kit-login-untested',
  "a replica's kit does not confirm a failover while it cannot test its login",
  ['replica'],
  [
    quiet,
    copyKit(),
    kitIsReady(),
    kill('s0'),
    kill('a'),
    wait(10),
    async stage => {
      const { state, detail } = (await json(hostOf(stage), ['status', KIT])).kit.failover;
      assert.equal(state, 'unknown');
      assert.match(detail, /^Not confirmed: the login cannot be tested/);
    },
    startAll,
  ],
  { auth: 'from the start' },
);

feature(
  'kit-after-switchover',
  'after a switchover, the same kit fences the second cluster and promotes the first',
  ['replica'],
  [
    quiet,
    copyKit(),
    switchOver,
    untilCanFailOver('yes'),
    lastWriteAt('b'),
    kitIsReady(),
    kill('s0'),
    // The primary is still serving.
    atHost([STANDBY_ONLY, KIT], EXIT_REFUSED),
    kill('b'),
    fences('b'),
    failsOverTo('a'),
    start('b'),
    wait(5),
    fences('b'),
    startAll,
  ],
);

feature(
  'kit-after-failback',
  "after a mirror's failback has begun, the kit fences the second cluster and promotes the first",
  ['mirror'],
  [
    quiet,
    copyKit(),
    quietly('promote'),
    quietly('failback'),
    replicatesFrom('b'),
    lastWriteAt('b'),
    kitIsReady(),
    kill('s0'),
    kill('b'),
    fences('b'),
    failsOverTo('a'),
    startAll,
  ],
);

feature(
  'failback-with-kit',
  'a failback with a kit names the kit in the command that puts the lost writes back',
  ['watch'],
  [
    quiet,
    copyKit(),
    quietly('promote'),
    put('a', 'lost', '1'),
    kill('s0'),
    atHost(
      ['failback --yes --data-dir=/data', KIT],
      0,
      /undo --saved=[^`]+ --config=\S+config\.yaml/,
    ),
    startAll,
    replicatesFrom('b'),
  ],
);

feature(
  'kit-of-release-0.5.0',
  'a kit of release 0.5.0, which names only the peer ports of the standby, still fails over',
  ['replica'],
  [
    quiet,
    copyKit(text => text.replaceAll(/^(source-peers|peer-[\w-]+):.*\n/gm, '')),
    atHost(['preflight --standby-only', KIT]),
    lastWriteAt('a'),
    kill('s0'),
    kill('a'),
    failsOverTo('b'),
    startAll,
  ],
);

const loadFence =
  (...sides: Side[]): Action =>
  async stage => {
    const { fenced } = stage.world.network;
    fenced.clear();
    for (const side of sides)
      for (const { address } of clusterOf(stage, side).members) fenced.set(address, PROBE_PORT);
  };
const fenceTest = (expected: Ending, text: string): Action =>
  atHost(['fence --test', KIT], expected, text);

feature('fence-test', '`fence --test` passes only if the rules block the primary alone', MODES, [
  quiet,
  copyKit(),
  fenceTest(EXIT_REFUSED, 'reaches both clusters'),
  loadFence('a', 'b'),
  fenceTest(EXIT_REFUSED, 'reaches neither cluster'),
  loadFence('b'),
  fenceTest(EXIT_REFUSED, 'the reachable cluster is not a standby'),
  loadFence('a'),
  fenceTest(0, `Fenced: ${URL_A}`),
  loadFence(),
  async stage => stage.world.network.cut(hostOf(stage), memberOf(stage, 'a'), 10_000),
  fenceTest(EXIT_REFUSED, `${URL_A} did not answer`),
]);

feature(
  'fence-with-remembered-members',
  "the fence covers the lost primary's members that only the service knows",
  ['mirror'],
  [
    untilStatus(({ member_lists }) => (member_lists?.source.members.length ?? 0) >= 3),
    kill('a'),
    fences('a', 's0'),
    startAll,
  ],
  { sizes: [3, 1], hasOneEndpoint: true },
);
