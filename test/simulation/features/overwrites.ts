import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { required } from '../../../src/base/util/required.ts';
import { WOULD_CLOSE } from '../../../src/contract/promotion/issues.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { ROWS, type Row } from '../../clusters/endpoint-matrix.ts';
import { liveValues } from '../etcd/applied-state.ts';
import { ModelClient } from '../etcd/client.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import { ModelMember } from '../etcd/member.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  outdatedBy,
  powerOff,
  powerOn,
  rebuild,
} from '../world/actions.ts';
import { stepsIn } from '../world/advice.ts';
import type { Outcome } from '../world/process.ts';
import type { Options, Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import { failOver, must, restart, statusOf, stopClients, WAIT_MS, wait } from './steps.ts';

/*
 * Overwriting a cluster: the primary record, the guards that read it, and clusters at a wrong address.
 * The steps at the top also serve the scripts for lost data, copiers and gateways.
 */

export const OWN_PREFIX = '__etcd_syncer__/';
const RECORDS = `${OWN_PREFIX}primary/`;
export const PROMOTE = 'promote --accept-loss';
export const UNDO = 'promote --undo --yes';
const ADOPT = 'adopt --overwrite=<b> --yes';
const RETURN_TO_A = 'promote --confirm-primary=<a> --cluster-id=<b>';

/** Steps at the cluster of that name, whichever role it has. */
export class ClusterSteps {
  readonly #name: string;

  constructor(name: string) {
    this.#name = name;
  }

  in({ world }: Stage): ModelCluster {
    const members = world.network.hosts.filter(host => host instanceof ModelMember);
    const member = members.find(({ cluster }) => cluster.name === this.#name);
    return required(member, `cluster ${this.#name}`).cluster;
  }

  id(stage: Stage): string {
    return this.in(stage).id.toString(16);
  }

  /** Leaves the prefix out of the keys. */
  read(stage: Stage, prefix: string): Record<string, string> {
    const all = [...liveValues(stage.world.stateOf(this.in(stage)))];
    const found = all.filter(([key]) => key.startsWith(prefix));
    return Object.fromEntries(found.map(([key, value]) => [key.slice(prefix.length), value]));
  }

  revision(stage: Stage): number {
    return stage.world.stateOf(this.in(stage)).store.revision;
  }

  readonly isFounded: Action = async stage => {
    const { world } = stage;
    new ModelCluster(world, { name: this.#name, id: world.newClusterId() }).found(1);
    await this.#client(stage);
  };

  readonly stops: Action = async stage => {
    for (const member of this.in(stage).members) member.crash();
  };

  readonly starts: Action = async stage => {
    for (const member of this.in(stage).members) if (!member.isUp) member.start();
    await stage.world.sleep(3_000);
  };

  puts(key: string, value = '1'): Action {
    return async stage => {
      const { outcome } = await (await this.#client(stage)).put({ key, value });
      assert.equal(outcome, 'acknowledged', `${this.#name} has not accepted ${key}`);
    };
  }

  /** Deletes every key with the prefix. */
  deletes(prefix: string): Action {
    return async stage => {
      const range = { key: prefix, rangeEnd: `${prefix}~` };
      const { outcome } = await (await this.#client(stage)).delete(range);
      assert.equal(outcome, 'acknowledged', `${this.#name} has not deleted ${prefix}`);
    };
  }

  /** Waits until it has exactly these keys under the prefix. */
  has(prefix: string, expected: Record<string, string>): Action {
    return async stage => {
      await stage.world.until(() => isDeepStrictEqual(this.read(stage, prefix), expected), WAIT_MS);
      assert.deepEqual(this.read(stage, prefix), expected);
    };
  }

  /** Expects that the actions change neither its keys nor its members. */
  isUntouchedBy(...actions: Action[]): Action {
    return async stage => {
      const members = () => [...stage.world.stateOf(this.in(stage)).membership.members.keys()];
      const before = [this.revision(stage), members()];
      await inTurn(...actions)(stage);
      assert.deepEqual([this.revision(stage), members()], before, `${this.#name} has changed`);
    };
  }

  async #client(stage: Stage): Promise<ModelClient> {
    const cluster = this.in(stage);
    await stage.world.until(() => cluster.leader?.requests.hasPublished === true, WAIT_MS);
    return new ModelClient(required(cluster.leader, `a leader of ${this.#name}`).clientUrl);
  }
}

/** Steps at the machine of that name. In a command line, `<a>` stands for the ID of cluster a. */
export class MachineSteps {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  in({ world }: Stage): Service {
    const machine = world.machines.find(({ name }) => name === this.name);
    return required(machine, this.name);
  }

  /** Returns the output of a command that must end as expected: with an exit code, or an error code. */
  async output(stage: Stage, line: string, expected: number | string = 0): Promise<string> {
    const { exitCode, code, stdout, stderr } = await this.#run(stage, line);
    const found = typeof expected === 'number' ? exitCode : code;
    assert.equal(found, expected, `${line} has ended with ${code ?? exitCode}: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  async json(stage: Stage, line: string) {
    const { exitCode, stdout, stderr } = await this.#run(stage, `${line} --json`);
    assert.equal(exitCode, 0, `${line} has failed: ${stdout}${stderr}`);
    return JSON.parse(stdout);
  }

  /** Waits for a status that meets the condition. */
  async status(stage: Stage, condition: (status: Status) => unknown): Promise<Status> {
    const { world } = stage;
    let status: Status | undefined;
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000)) {
      status = await statusOf(this.in(stage));
      if (status !== undefined && condition(status)) return status;
    }
    const last = JSON.stringify(status?.verdict) ?? this.in(stage).lastExit?.stderr;
    throw new Error(`${this.name} does not report ${condition}, but ${last}`);
  }

  readonly starts: Action = async stage => this.in(stage).start();
  readonly dies: Action = async stage => this.in(stage).crash();
  readonly restarts: Action = stage => this.in(stage).restart();
  readonly replicates = this.reports(
    ({ phase, verdict }) => phase === 'replicating' && verdict?.state !== 'bad',
  );
  readonly isWarm = this.reports(({ ha }) => ha?.standby?.warm);

  reports(condition: (status: Status) => unknown): Action {
    return stage => this.status(stage, condition);
  }

  runs(line: string): Action {
    return stage => this.output(stage, line);
  }

  /** @param reason tells apart the refusals that share a code */
  refuses(line: string, code: number | string, reason = /./): Action {
    return async stage => assert.match(await this.output(stage, line, code), reason);
  }

  /** Waits until the service exits with this code, and returns its last words. */
  exitsWith(code: string | RegExp): (stage: Stage) => Promise<string> {
    return async stage => {
      const machine = this.in(stage);
      const hasExited = () => Boolean(machine.lastExit?.code?.match(code));
      const hasStopped = await stage.world.until(hasExited, WAIT_MS);
      assert.ok(
        hasStopped,
        `${this.name} has not exited with ${code}: ${machine.lastExit?.stderr}`,
      );
      assert.equal(machine.lastExit?.exitCode, 3);
      return machine.lastExit?.stderr ?? '';
    };
  }

  whileStopped(...actions: Action[]): Action {
    return stage => this.in(stage).whileStopped(() => inTurn(...actions)(stage));
  }

  /** Takes effect at the next start or command. */
  uses(options: Options): Action {
    return async stage => Object.assign(this.in(stage).options, options);
  }

  /** Removes a path from the data directory, or the whole directory. */
  loses(path?: string): Action {
    return async stage => this.in(stage).disk.remove(path ? `${DATA_DIR}/${path}` : DATA_DIR);
  }

  #run(stage: Stage, line: string): Promise<Outcome> {
    stage.judge.rolesMayChange();
    const withIds = line.replaceAll(/<(\w)>/g, (_, name) => new ClusterSteps(name).id(stage));
    return this.in(stage).run(withIds.split(' '));
  }
}

/** The first primary, the first standby, and the service's instances. */
export const [A, B] = [new ClusterSteps('a'), new ClusterSteps('b')];
export const [service, second] = [new MachineSteps('s0'), new MachineSteps('s1')];

/** Returns the first command in a text that begins with these words. */
export function printed(text: string | undefined, start: string): string {
  const lines = stepsIn(text ?? '').map(({ args }) => args.join(' '));
  const line = lines.find(each => each.startsWith(start));
  return required(line, `\`${start}\` in ${text}`);
}

export const repeated = (times: number, action: Action): Action =>
  inTurn(...Array.from({ length: times }, () => action));

/** Tells the operator and the judge of a change of roles that the script has made itself. */
export const clientsMoveTo =
  (cluster: ClusterSteps): Action =>
  async stage => {
    stage.judge.forgetPrimary();
    stage.judge.moved();
    stage.world.primary = cluster.in(stage);
  };

/** Stops the clients, and waits until their leases have expired. */
export const quiet = inTurn(stopClients, async ({ world }) =>
  world.until(() => world.stateOf(world.primary).leases.size === 0, WAIT_MS),
);

/** The clients stay where they are. */
const promote = service.runs(PROMOTE);

/* The primary record. */

interface PrimaryRecord {
  readonly epoch: number;
  readonly primary: string;
  readonly standby: string;
  readonly cause: string;
  readonly open: boolean;
}

function newestRecordAt(stage: Stage, ...clusters: ClusterSteps[]): PrimaryRecord {
  const values = clusters.flatMap(cluster => Object.values(cluster.read(stage, RECORDS)));
  const [newest] = values.map(value => JSON.parse(value)).sort((a, b) => b.epoch - a.epoch);
  return required(newest, 'a primary record');
}

/** Expects that this cluster has the record with the highest epoch, and that it names the cluster. */
const isRecorded =
  (cluster: ClusterSteps, expected: Partial<PrimaryRecord> = {}): Action =>
  async stage => {
    const record = newestRecordAt(stage, A, B);
    assert.deepEqual(record, { ...record, primary: cluster.id(stage), open: true, ...expected });
    assert.deepEqual(newestRecordAt(stage, cluster), record);
  };
const reportsCause = (cause: string): Action =>
  service.reports(({ primary_record }) => primary_record?.cause === cause);
const reportsRecordProblem = service.reports(({ primary_record }) => primary_record?.problem);
const confirmAsStatusAdvises: Action = async stage => {
  const { primary_record } = await service.status(stage, each => each.primary_record?.problem);
  await service.output(stage, printed(primary_record?.problem, 'promote --confirm-primary'));
};
const confirmAsRefusalAdvises =
  (line: string): Action =>
  async stage => {
    const refusal = await service.output(stage, line, 3);
    await service.output(stage, printed(refusal, 'promote --confirm-primary'));
  };
const savesChanges =
  (count: number, line: string): Action =>
  async stage =>
    assert.equal((await service.json(stage, line)).saved?.changes ?? 0, count);

feature(
  'record-epochs',
  'a promotion and its undo raise the epoch, and a rehearsal does not',
  MODES,
  [
    quiet,
    A.isUntouchedBy(
      service.runs('rehearse --yes'),
      B.has(RECORDS, {}),
      service.runs(UNDO),
      service.replicates,
    ),
    promote,
    isRecorded(B, { cause: 'promotion' }),
    reportsCause('promotion'),
    async stage => {
      const { epoch } = newestRecordAt(stage, B);
      await savesChanges(0, `${UNDO} --cluster-id=<b>`)(stage);
      assert.ok(newestRecordAt(stage, A).epoch > epoch, 'the undo has not raised the epoch');
    },
    isRecorded(A, { cause: 'undo' }),
    service.reports(
      ({ primary_record, verdict }) =>
        primary_record?.cause === 'undo' && verdict?.state === 'good',
    ),
    service.runs('check'),
    service.runs('promote --dry-run'),
  ],
);

/** Gives both clusters a record from a fast clock, in which each is the primary. */
const recordsConflict: Action = async stage => {
  const record = newestRecordAt(stage, B);
  const { primary, standby } = record;
  const [key] = Object.keys(B.read(stage, RECORDS));
  const ahead = { ...record, epoch: 2 * record.epoch };
  await B.puts(RECORDS + key, JSON.stringify(ahead))(stage);
  const opposite = { ...ahead, primary: standby, standby: primary };
  await A.puts(RECORDS + key, JSON.stringify(opposite))(stage);
};

feature(
  'record-conflict',
  'a missing record is written, a conflict is shown, and the way back outranks a fast clock',
  ['mirror'],
  [
    quiet,
    promote,
    clientsMoveTo(B),
    // An earlier release wrote neither.
    service.whileStopped(B.deletes(RECORDS), service.loses('highest-epoch.json')),
    stage => service.status(stage, each => each.primary_record?.cluster_id === B.id(stage)),
    recordsConflict,
    service.reports(({ primary_record }) => primary_record?.conflict),
    confirmAsStatusAdvises,
    savesChanges(0, 'failback --yes'),
    service.replicates,
    isRecorded(B),
    reportsCause('confirmation'),
    must('promote'),
    isRecorded(A),
  ],
);

feature(
  'return-to-old-primary',
  'a return to the old primary needs --accept-loss, and ends with an undo',
  ['replica'],
  [
    quiet,
    promote,
    B.puts('precious'),
    confirmAsRefusalAdvises(RETURN_TO_A),
    async stage => {
      const plan = await service.output(stage, `${RETURN_TO_A} --accept-loss --dry-run`);
      assert.match(plan, /lacks the writes/);
    },
    isRecorded(B),
    service.runs(`${RETURN_TO_A} --accept-loss`),
    A.puts('later'),
    restart,
    stage =>
      service.status(stage, ({ verdict }) =>
        verdict?.action?.includes(`promote --undo --cluster-id=${B.id(stage)}`),
      ),
    service.reports(({ overview }) => overview?.primary.cluster === 'source'),
    savesChanges(1, `${UNDO} --cluster-id=<b>`),
    service.replicates,
    service.runs('check'),
  ],
);

feature(
  'return-from-lost-cluster',
  'clients can return to the old primary if the promoted cluster is lost',
  ['mirror'],
  [
    promote,
    reportsCause('promotion'),
    B.stops,
    service.refuses(RETURN_TO_A, 'DEST_PROMOTED', /may have later writes/),
    service.runs(`${RETURN_TO_A} --accept-loss`),
    isRecorded(A, { cause: 'confirmation' }),
    service.reports(({ verdict }) => verdict?.text.includes(' confirmed as ')),
    B.starts,
  ],
);

const predictsClosedRecord =
  (line: string, unsafeFlag: string): Action =>
  async stage => {
    const predicts = async (command: string) =>
      (await service.output(stage, `${command} --dry-run`)).includes(WOULD_CLOSE.text);
    assert.deepEqual(
      [await predicts(line), await predicts(`${line} ${unsafeFlag}`)],
      [false, true],
    );
  };

feature(
  'closed-record-standby-only',
  'an unsafe --standby-only failover of Kubernetes stays closed until it is confirmed',
  ['replica'],
  [
    quiet,
    A.puts('/registry/pods/a', 'k8s:enc:1'),
    B.has('/registry/pods/', { a: 'k8s:enc:1' }),
    A.stops,
    service.whileStopped(
      predictsClosedRecord(`${PROMOTE} --standby-only`, '--keep-watches'),
      async stage => {
        const report = await service.output(stage, `${PROMOTE} --standby-only --keep-watches`);
        assert.doesNotMatch(report, /Switch clients/);
        await isRecorded(B, { open: false })(stage);
        // With a former partner's record, the lost cluster's ID no longer follows from the records.
        const former = { ...newestRecordAt(stage, B), epoch: 1, standby: '1', open: true };
        await B.puts(`${RECORDS}1-${B.id(stage)}`, JSON.stringify(former))(stage);
        await service.output(stage, printed(report, 'promote --confirm-primary'));
      },
    ),
    isRecorded(B),
    clientsMoveTo(B),
    A.starts,
  ],
);

feature(
  'closed-record-predicted',
  "a mirror's dry run predicts a closed record, and a script is not asked",
  ['mirror'],
  [
    quiet,
    // The snapshot that the standby gets takes fewer revisions than these writes.
    service.whileStopped(repeated(40, A.puts('/registry/namespaces/default'))),
    service.replicates,
    predictsClosedRecord('promote', '--bump-limit=0'),
    async stage => {
      const client = stage.clients.clientOf(stage.world.primary);
      await client.grant(8, 1n);
      await client.put({ key: '/registry/masterleases/10.0.0.1', value: 'v', lease: 1n });
      const report = await service.output(stage, 'promote --bump-limit=0');
      assert.match(report, /leases +1 gone/);
      assert.doesNotMatch(report, /Switch clients|not renewed/);
    },
    isRecorded(B, { open: false }),
    clientsMoveTo(B),
  ],
);

/* A data directory that says more, or less, than the clusters. */

const FAILBACK_OF_ALL = 'failback --yes --common-revision=0';

feature(
  'erased-promotion-unrecorded',
  'an erased promoted cluster gets no record, and does not replace the old source',
  ['replica'],
  [
    quiet,
    A.puts('kept/a'),
    promote,
    powerOff,
    rebuild('standby', 'same ID'),
    repeated(60, B.puts('other')),
    powerOn,
    reportsRecordProblem,
    B.has(RECORDS, {}),
    confirmAsRefusalAdvises(FAILBACK_OF_ALL),
    service.refuses('failback --yes', 3, /erased or restored/),
    A.has('kept/', { a: '1' }),
    service.runs(FAILBACK_OF_ALL),
    clientsMoveTo(B),
  ],
);

feature(
  'missed-release-unrecorded',
  'a released standby gets no record from an instance that has missed the release',
  ['replica'],
  [
    outdatedBy(service.whileStopped(service.runs('leave --release-standby'))),
    reportsRecordProblem,
    B.has(RECORDS, {}),
    service.refuses(FAILBACK_OF_ALL, 3, /released/),
  ],
);

feature(
  'reversed-directory-waits',
  'an empty data directory at a reversed pair waits for the standby',
  ['replica'],
  [
    must('switchover'),
    powerOff,
    loseDirectory,
    A.stops,
    powerOn,
    wait(10),
    async stage => {
      const refusal = await service.output(stage, `${PROMOTE} --dry-run`, 3);
      assert.match(refusal, /once both clusters respond/);
      assert.doesNotMatch(refusal, /--standby-only/);
    },
    A.starts,
  ],
);

feature(
  'missed-failback-no-failover',
  'a mirror that has missed a failback offers no failover in the old direction',
  ['mirror'],
  [
    outdatedBy(inTurn(failOver, must('failback'), service.replicates)),
    async stage => {
      for (let tries = 0; tries < 500; tries += 1, await stage.world.sleep(20)) {
        const status = await statusOf(service.in(stage));
        if (status?.direction !== undefined) return;
        assert.notEqual(status?.failover?.answer, 'yes');
      }
      assert.fail('the service has not found the direction');
    },
  ],
);

for (const [name, ha] of Object.entries({ alone: false, 'under-ha': true }))
  feature(
    `stale-rehearsal-record-${name}`,
    `a stale record of a rehearsal does not hide a failback: ${name}`,
    ['mirror'],
    [
      service.uses({ ha }),
      service.restarts,
      service.replicates,
      must('rehearse'),
      outdatedBy(inTurn(failOver, must('failback'), wait(10)), B.stops),
      service.exitsWith('PAIR_REVERSED'),
      B.starts,
    ],
  );

/* The guards before a fence or an overwrite. */

/** Calls `onWritten` at the durable write that puts the text into a file of the data directory. */
function onceWritten(stage: Stage, file: string, text: string, onWritten: () => void): void {
  const { listeners } = stage.world;
  const listener = (): void => {
    if (!service.in(stage).disk.text(`${DATA_DIR}/${file}`)?.includes(text)) return;
    listeners.delete(listener);
    onWritten();
  };
  listeners.add(listener);
}

feature(
  'forced-adoption-confirmed',
  'a forced adoption prints a confirmation that works before and after the seeding',
  ['replica'],
  [
    promote,
    async stage => {
      const report = await service.in(stage).whileStopped(async () => {
        const output = await service.output(stage, `${ADOPT} --force`);
        await service.output(stage, printed(output, 'promote'));
        return output;
      });
      await inTurn(
        service.replicates,
        isRecorded(A, { cause: 'confirmation', standby: B.id(stage) }),
        B.has(RECORDS, A.read(stage, RECORDS)),
        service.runs(printed(report, 'promote')),
        isRecorded(A),
      )(stage);
    },
  ],
);

const ADOPTION = `${DATA_DIR}/adoption.json`;
const BEFORE_ADOPTION = {
  overwrite: inTurn(service.runs('leave'), service.loses(), rebuild('standby', 'new ID')),
  reseed: inTurn(),
};

const savesAt = ({ disk }: Service): string[] =>
  disk.below(DATA_DIR).filter(path => path.endsWith('/snapshot.db'));

/** Kills `adopt` before it has fenced the destination, and returns its record. */
async function interruptAdoption(stage: Stage): Promise<string> {
  const machine = service.in(stage);
  onceWritten(stage, 'adoption.json', 'preparing', () => {
    for (const process of machine.processes) process.crash();
  });
  await machine.run(['adopt', `--overwrite=${B.id(stage)}`, '--yes']);
  return required(machine.disk.text(ADOPTION), 'the record of the adoption');
}

for (const [kind, prepare] of Object.entries(BEFORE_ADOPTION))
  feature(
    `resumed-adoption-${kind}`,
    `an adoption (${kind}) is resumed only behind its fence`,
    ['replica'],
    [
      async stage => {
        const machine = service.in(stage);
        const { record, saved } = await machine.whileStopped(async () => {
          await prepare(stage);
          const record = await interruptAdoption(stage);
          assert.equal(JSON.parse(record).kind, kind);
          const saves = savesAt(machine);
          const { adopted, saved } = await service.json(stage, ADOPT);
          assert.equal(adopted, true);
          assert.deepEqual(savesAt(machine), saves);
          return { record, saved };
        });
        await inTurn(service.replicates, promote)(stage);
        await machine.whileStopped(async () => {
          machine.disk.put(ADOPTION, record);
          await service.refuses(ADOPT, 'ADOPTION_REFUSED', /has been promoted/)(stage);
          assert.equal(machine.disk.text(ADOPTION), undefined);
          assert.ok(machine.disk.entries.has(saved), 'the save is gone');
          await B.puts('writable')(stage);
          // The last resort for a promotion that cannot be undone.
          const { warnings } = await service.json(stage, `${ADOPT} --force`);
          assert.match(warnings.join(), /the primary record names the destination/);
        });
      },
      service.replicates,
    ],
  );

feature(
  'failback-to-confirmed-primary',
  'a failback to the confirmed primary is not planned',
  ['replica'],
  [
    promote,
    service.runs('promote --confirm-primary=<a> --accept-loss'),
    service.refuses('failback --dry-run', 3, /has become the primary again/),
  ],
);

feature(
  'failback-not-resumed',
  'a failback is not resumed after a later failover',
  ['replica'],
  [
    failOver,
    async stage => {
      const machine = service.in(stage);
      let disk = machine.disk;
      onceWritten(stage, 'switchover.json', '"failback"', () => {
        disk = machine.disk.copy();
      });
      await inTurn(must('failback'), failOver, A.puts('kept/a'), powerOff)(stage);
      assert.notEqual(disk, machine.disk, 'the failback has left no record');
      stage.judge.destroy(undefined, () => machine.replaceDisk(disk));
      machine.start();
      const hasEnded = () => !disk.text(`${DATA_DIR}/switchover.json`)?.includes('"failback"');
      assert.ok(await stage.world.until(hasEnded, WAIT_MS), 'the failback does not end');
    },
    A.puts('kept/b'),
    A.has('kept/', { a: '1', b: '1' }),
  ],
);

feature(
  'rehearsal-promoted-alone',
  "a rehearsal's data that --standby-only has promoted is protected",
  ['replica'],
  [
    quiet,
    service.runs('rehearse --yes'),
    service.whileStopped(
      service.runs(`${PROMOTE} --standby-only --accept-incomplete --standby-peers=http://b1:2380`),
      B.puts('kept/a'),
      B.deletes(OWN_PREFIX),
    ),
    wait(6),
    stage => service.in(stage).run(PROMOTE.split(' ')),
    service.refuses(UNDO, 'CONFIG_INVALID', /--cluster-id=/),
    B.has('kept/', { a: '1' }),
    async stage => assert.equal(stage.world.stateOf(B.in(stage)).membership.members.size, 1),
  ],
);

/** Removes what shows that the standby has not been promoted since the rehearsal began. */
const loseProof: Action = async stage => {
  const { disk } = service.in(stage);
  for (const path of [`${DATA_DIR}/standby.json`, `${DATA_DIR}/switchover.json`])
    disk.put(path, required(disk.text(path), path).replace(/"(leader|removedId)": ?"\w+",/, ''));
};

feature(
  'rehearsal-without-proof',
  'a rehearsal without proof ends only with --cluster-id',
  ['replica'],
  [
    must('rehearse'),
    B.deletes(OWN_PREFIX),
    service.whileStopped(loseProof),
    wait(6),
    service.refuses(PROMOTE, 3, /does not prove/),
    service.refuses(UNDO, 'CONFIG_INVALID', /does not prove/),
    service.runs(`${UNDO} --cluster-id=<b>`),
    service.replicates,
  ],
);

feature(
  'old-directory-with-prune',
  'an old data directory does not seed the primary, even with --on-nonempty=prune',
  ['mirror'],
  [
    option('after-promote', false),
    service.whileStopped(
      service.runs(`${PROMOTE} --standby-only`),
      B.puts('kept/a'),
      service.refuses('run --on-nonempty=prune', 'DEST_PROMOTED'),
      B.deletes(OWN_PREFIX),
      service.refuses('run --on-nonempty=prune', 'DEST_CHECKPOINT_LOST'),
      B.has('kept/', { a: '1' }),
    ),
    option('after-promote', true),
  ],
);

/* Another cluster at a configured address. */

const FOREIGN = new ClusterSteps('f');
const FOREIGN_URL = 'http://f1:2379';

/** During the actions, unrelated clusters have the client and peer addresses of both first members. */
const withStrangers =
  (...actions: Action[]): Action =>
  async stage => {
    const { world } = stage;
    const strangers = world.clusters.map(({ name, members }) => {
      members[0]?.crash();
      const stranger = new ModelCluster(world, { name, id: world.newClusterId() });
      stranger.found(1);
      return required(stranger.members[0], 'a member');
    });
    await inTurn(...actions)(stage);
    for (const stranger of strangers) {
      assert.equal(
        stranger.state.store.revision,
        1,
        `the stranger at ${stranger.name} was written`,
      );
      stranger.crash();
      world.network.hosts.splice(world.network.hosts.indexOf(stranger), 1);
    }
  };

feature(
  'strangers-at-first-members',
  "the service restarts and fails over after strangers have taken a member's addresses",
  ['replica'],
  [
    quiet,
    powerOff,
    withStrangers(
      powerOn,
      A.puts('kept/a'),
      B.has('kept/', { a: '1' }),
      service.runs('check'),
      A.stops,
      restart,
      promote,
      B.puts('later'),
    ),
    clientsMoveTo(B),
    A.starts,
    B.starts,
  ],
  { sizes: [3, 3] },
);

feature(
  'stranger-at-source',
  "no command writes to a stranger at the source's only address",
  MODES,
  [
    stopClients,
    rebuild('primary', 'new ID'),
    A.puts('unrelated'),
    A.isUntouchedBy(
      service.refuses(
        'undo --from-cluster --revisions=2 --apply',
        'HISTORY_OTHER_CLUSTER',
        /--allow-cluster=/,
      ),
      service.refuses('probe --count=1', 3),
      service.refuses('promote --confirm-primary=<a>', 'CONFIG_INVALID', /--cluster-id/),
    ),
  ],
);

feature(
  'stranger-at-standby',
  "resync prunes a stranger at the standby's address only after a reset",
  ['mirror'],
  [
    option('on-nonempty', 'prune'),
    service.whileStopped(
      rebuild('standby', 'new ID'),
      B.puts('unrelated'),
      B.isUntouchedBy(service.refuses('resync --force', 'DEST_NOT_EMPTY')),
      service.runs('reset --yes'),
      service.runs('resync --force'),
    ),
  ],
);

feature(
  'refused-first-destination',
  'a cluster that the first start has refused is not expected later',
  ['mirror'],
  [
    FOREIGN.isFounded,
    FOREIGN.puts('unrelated'),
    service.whileStopped(
      service.runs('leave'),
      service.loses(),
      rebuild('standby', 'new ID'),
      // The second port is closed.
      service.uses({ 'dest-endpoints': [FOREIGN_URL, 'http://f1:1'] }),
    ),
    service.exitsWith('DEST_NOT_EMPTY'),
    service.uses({ 'dest-endpoints': ['http://b1:2379', 'http://f1:1'] }),
    service.replicates,
  ],
);

const MIXED = {
  'source-endpoints': [FOREIGN_URL, 'http://a1:2379'],
  'dest-endpoints': [FOREIGN_URL, 'http://b1:2379'],
};
/** These need numeric addresses, and a process of their own. */
const REAL_ONLY = ['fence', 'gateway'];
/** `init` reads no configuration file. */
const MIXED_FLAGS = Object.entries(MIXED)
  .map(([name, urls]) => `--${name}=${urls}`)
  .join(' ');

/** Runs a command of the endpoint matrix, with the service in the state that its row asks for. */
function runRow({
  command,
  service: state = 'replicating',
  refusesMixed,
  overwrites,
}: Row): Action {
  const line = command
    .replace('PEERS', 'http://f1:2380,http://a1:2380')
    .replace('DIR/config.yaml', `/new.yaml --mode=replica ${MIXED_FLAGS}`)
    .replace('DIR', DATA_DIR)
    .replace('STANDBY', '<b>');
  const refusal = A.isUntouchedBy(
    service.refuses(
      line,
      line === 'preflight' ? 3 : 'CONFIG_INVALID',
      /belong to different clusters/,
    ),
  );
  const run = refusesMixed ? refusal : service.runs(line);
  if (state === 'new') return outdatedBy(service.whileStopped(service.loses(), run));
  if (line === 'run') return inTurn(service.restarts, service.replicates, hasSourceData);
  if (state === 'stopped')
    return service.whileStopped(...(overwrites ? [B.puts('kept/a', 'standby')] : []), run);
  if (state === 'replicating') return inTurn(wait(2), service.replicates, run);
  return inTurn(
    service.reports(({ phase }) => ['promoted', 'rehearsing'].includes(phase)),
    run,
  );
}
const hasSourceData = inTurn(A.has('kept/', { a: '1' }), B.has('kept/', { a: '1' }));
/** Removes the file with which `leave` keeps the service from joining again. */
const allowNewLearner: Action = async stage => {
  const { disk } = service.in(stage);
  for (const path of disk.below(DATA_DIR)) if (path.includes('/seat-left-')) disk.remove(path);
};

feature(
  'foreign-first-endpoint',
  'every command skips or refuses a foreign first endpoint at both clusters',
  ['replica'],
  [
    quiet,
    FOREIGN.isFounded,
    FOREIGN.puts('undone/a', 'foreign'),
    A.puts('kept/a'),
    A.puts('undone/a'),
    service.uses(MIXED),
    async stage => {
      const undone = `--revisions=${A.revision(stage)}`;
      for (const row of ROWS) {
        if (row.mode === 'mirror' || REAL_ONLY.includes(row.command)) continue;
        const command = row.command.replace('--revisions=2', undone);
        await FOREIGN.isUntouchedBy(runRow({ ...row, command }))(stage);
      }
    },
    B.has('undone/', {}),
    allowNewLearner,
    service.uses({ 'source-endpoints': ['http://a1:2379'], 'dest-endpoints': ['http://b1:2379'] }),
    service.restarts,
    clientsMoveTo(B),
  ],
);
