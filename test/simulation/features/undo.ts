import assert from 'node:assert/strict';
import { liveValues } from '../etcd/applied-state.ts';
import { recovery, rehearsal } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { idOf, stateAt } from './steps/clusters.ts';
import {
  begin,
  type Ending,
  json,
  type Printed,
  run,
  STANDBY_ONLY,
  spawn,
} from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { WAIT_MS } from './steps/flow.ts';
import { put, remove, send, type Values } from './steps/keys.ts';
import { grant, revoke } from './steps/leases.ts';
import { killProcesses, serviceOf } from './steps/machines.ts';
import { untilRecorded } from './steps/reversals.ts';

/* The command that undoes changes. The scripts' own keys begin with a slash, so the judge ignores them. */

const WORK_DIR = '/work';
const UNMARKED = '{"metadata":{}}';
const MARKED = '{"metadata":{"deletionTimestamp":"2026-03-01T14:05:00Z"}}';

/** The shared steps for the primary, bound to a stage. Each write returns the revision that it has reached. */
function keysOf(stage: Stage) {
  const write = async (step: ReturnType<typeof put | typeof remove>): Promise<number> =>
    (await step(stage)).header?.revision ?? 0;
  const putOne = (key: string, value = 'good', lease = 0n) =>
    write(put('primary', key, value, lease));
  return {
    put: putOne,
    async putAll(keys: readonly string[], value?: string, lease?: bigint): Promise<void> {
      for (const key of keys) await putOne(key, value, lease);
    },
    async delete(...keys: string[]): Promise<number> {
      let revision = 0;
      for (const key of keys) revision = await write(remove('primary', key));
      return revision;
    },
    deleteAll: () => write(remove('primary', '/', '0')),
    grant: (ttl = 600) => grant('primary', ttl)(stage),
    revoke: (lease: bigint) => revoke('primary', lease)(stage),
    /** By default, no earlier deletion stays readable. */
    async compact(revision?: number): Promise<void> {
      const upTo = revision ?? (await putOne('padding'));
      await send('primary', client => client.compact(upTo))(stage);
    },
    contents: (): Values =>
      Object.fromEntries(
        [...liveValues(stateAt(stage, 'primary'))].filter(([key]) => key.startsWith('/')),
      ),
  };
}

interface Plan {
  readonly applied: boolean;
  readonly complete: boolean;
  readonly keys: readonly Readonly<{ action: string; key: string; reason?: string }>[];
  readonly warnings: readonly string[];
}

interface Listed {
  readonly type: string;
  readonly key?: string;
  readonly revision?: number;
  readonly entries?: number;
}

/** The commands that read one input. By default, they find it in the pair's configuration. */
function commandsOf(service: Service, ...input: string[]) {
  const common = [...input, `--work-dir=${WORK_DIR}`];
  const runOnInput = (expected: Ending, ...args: string[]): Promise<Printed> =>
    run(service, [args, common], expected);
  service.disk.entries.set(WORK_DIR, 'directory');
  return {
    run: runOnInput,
    /** `actions` are in the order of the writes. */
    async undo(expected: Ending, ...flags: string[]) {
      const plan: Plan = await json(service, ['undo', flags, common], expected);
      return { ...plan, actions: plan.keys.map(({ action, key }) => `${action} ${key}`) };
    },
    async list(...flags: string[]): Promise<Listed[]> {
      const { stdout } = await runOnInput(0, 'history', '--json', ...flags);
      return stdout
        .trim()
        .split('\n')
        .map(line => JSON.parse(line));
    },
    /** Runs the `undo` that an output suggests. */
    follow(expected: number, output: string, ...flags: string[]): Promise<Printed> {
      const [, line = ''] = /etcd-syncer (undo [^`\n]*)/.exec(output) ?? assert.fail(output);
      return run(service, [line.replaceAll("'", ''), flags], expected);
    },
  };
}

/** Spares the keys that the applications had deleted before the script. */
const DELETES = ['--deletes', `--exclude-prefix=${APP_PREFIX}`];

/** The primary, as an operator without a pair reads it. */
function siteOf(stage: Stage) {
  const { world } = stage;
  const { primary } = world;
  const service = serviceOf(stage);
  const endpoints = primary.members.map(({ clientUrl }) => clientUrl);
  const target = [`--endpoints=${endpoints}`, '--data-dir=/nonexistent'];
  return {
    world,
    service,
    keys: keysOf(stage),
    unnamed: commandsOf(service, ...target),
    live: commandsOf(service, '--from-cluster', ...target),
    backup: commandsOf(service, `--snapshot=${BACKUP}`, ...target),
    saveBackup: () => saveBackup(stage),
  };
}

function withoutPair(
  name: string,
  title: string,
  script: (site: ReturnType<typeof siteOf>) => Promise<void>,
): void {
  feature(name, title, ['watch'], [quiet, stage => script(siteOf(stage))]);
}

/* What is selected, and what is reported. */

withoutPair(
  'undo-unselected',
  'without a selection, undo lists the recent writes and offers no plan',
  async ({ keys, live }) => {
    await keys.putAll(Array.from({ length: 12 }, (_, i) => `/${i}`));
    const good = keys.contents();
    for (const flags of [[], ['--exclude=/1', '--apply']]) {
      const { stdout, stderr } = await live.run(2, 'undo', ...flags);
      assert.equal(stdout.match(/(?<=put +"\/)\d+/g)?.join(), '2,3,4,5,6,7,8,9,10,11');
      assert.match(stderr, /etcd-syncer rehearse --end.*etcd-syncer promote --undo/);
      assert.doesNotMatch(stdout + stderr, /etcd-syncer undo/);
    }
    assert.deepEqual(keys.contents(), good);
  },
);
withoutPair(
  'undo-mistyped-revision',
  'a revision that does not exist leaves no download behind, and keeps an earlier one',
  async ({ service, keys, live, unnamed }) => {
    const downloads = (): string[] =>
      service.disk.below(WORK_DIR).filter(path => path.endsWith('.db'));
    const restore = (revision: number): string[] => [
      'restore',
      `--revision=${revision}`,
      '--out=/restored.db',
    ];
    const compacted = await keys.put('/key');
    await keys.put('/key');
    await keys.compact();
    await unnamed.run('HISTORY_RANGE', ...restore(compacted));
    for (const commands of [unnamed, live]) await commands.run('HISTORY_RANGE', ...restore(1e9));
    assert.deepEqual(downloads(), []);
    await live.list();
    await keys.put('/key');
    await live.run('HISTORY_RANGE', ...restore(1e9));
    assert.equal(downloads().length, 1);
  },
);
withoutPair(
  'undo-without-start',
  'a selection without a start reverts or deletes only once its revisions are named',
  async ({ keys, live }) => {
    await keys.put('/live');
    const { stderr } = await live.run(2, 'undo', '--key=/live', '--apply');
    assert.deepEqual(keys.contents(), { '/live': 'good' });
    await live.follow(0, stderr);
    assert.deepEqual(keys.contents(), {});
  },
);
withoutPair(
  'undo-not-found',
  'undo fails if it has not found what was selected',
  async ({ keys, live }) => {
    await keys.putAll(['/a', '/b', '/c']);
    // The file that this saves has the keys' creation, but not their deletion.
    await live.list();
    const compacted = await keys.delete('/a');
    await keys.compact();
    await live.undo('HISTORY_NOT_RESTORED', '--key=/a', '--apply');
    await live.undo('HISTORY_NOT_RESTORED', ...DELETES, '--apply');

    const last = await keys.delete('/b');
    const undo = ['--deletes', '--apply'];
    await live.undo('HISTORY_NOT_RESTORED', `--revisions=${compacted}..${last}`, ...undo);
    assert.deepEqual(keys.contents(), { '/b': 'good', '/c': 'good' });
    await live.undo(0, `--revisions=${last}..${last + 99}`, ...undo);
  },
);
withoutPair(
  'undo-from-earlier-copy',
  'what one command has seen survives a compaction for the next',
  async ({ keys, live, unnamed, service }) => {
    await keys.put('/a');
    const bad = await keys.delete('/a');
    await live.list();
    await keys.put('/b');
    const last = await keys.delete('/b');
    await live.list();
    assert.equal(service.disk.below(WORK_DIR).filter(path => path.endsWith('.db')).length, 1);

    await keys.compact(bad);
    const revisions = (await live.list('--prefix=/')).flatMap(({ revision }) => revision ?? []);
    assert.deepEqual(revisions, [bad - 1, bad, bad + 1, last]);
    await keys.compact(last);
    assert.match((await live.run(2, 'undo', '--since=1h')).stderr, /records times/);
    // Without a history, the cluster is tried by itself.
    await unnamed.undo(0, `--revisions=${bad}`, '--apply');
    assert.deepEqual(keys.contents(), { '/a': 'good' });
  },
);
withoutPair(
  'undo-locks',
  'locks are left out unless they are named, and keys that may be locks get a warning',
  async ({ keys, live }) => {
    const lease = await keys.grant();
    const queued = `/app/job/${lease.toString(16)}`;
    await keys.put('/app/data');
    await keys.putAll(
      [queued, '/tooz/locksvolume', '/app/session', '/app/10.0.0.1:80'],
      'x',
      lease,
    );
    const mistake = `--revisions=${await keys.deleteAll()}`;

    const { actions, warnings } = await live.undo(0, mistake, '--apply');
    assert.deepEqual(actions, [
      'restore /app/data',
      `lock ${queued}`,
      'lock /tooz/locksvolume',
      'restore /app/session',
      'restore /app/10.0.0.1:80',
    ]);
    assert.deepEqual(
      warnings.map(text => text.split(': ')[0]),
      ['"/app/session"'],
    );
    const named = await live.undo(0, mistake, `--key=${queued}`, '--apply');
    assert.deepEqual(named.actions, [`restore ${queued}`]);
    // Nor is a held lock taken away.
    const taken = await keys.put('/app/leader', 'x', lease);
    assert.deepEqual((await live.undo(0, `--revisions=${taken}`)).actions, ['lock /app/leader']);
  },
);

/* From a backup. */

withoutPair(
  'undo-from-backup',
  "undo puts back a backup's keys, and overwrites a newer value only when asked",
  async ({ keys, backup, saveBackup }) => {
    await keys.putAll(['/app/lost', '/app/changed', '/app/same', '/app/retired', '/other']);
    await keys.delete('/app/retired');
    await saveBackup();
    await keys.delete('/app/lost', '/other');
    await keys.putAll(['/app/changed', '/app/new'], 'newer');
    await keys.compact();

    const { stdout } = await backup.run(0, 'undo', '--prefix=/app/');
    assert.match(stdout, /restore "\/app\/lost".*1 selected key.*--prefix=\/app\/ .*--apply/s);
    const { applied, complete, actions } = await backup.undo(3, '--prefix=/app/', '--apply');
    assert.deepEqual(
      [applied, complete, actions.sort()],
      [true, false, ['changed /app/changed', 'restore /app/lost', 'undone /app/same']],
    );
    const others = { '/app/lost': 'good', '/app/new': 'newer', '/app/same': 'good' };
    assert.deepEqual(keys.contents(), { ...others, '/app/changed': 'newer' });
    await backup.undo(0, '--prefix=/app/', '--apply', '--overwrite-changed');
    assert.deepEqual(keys.contents(), { ...others, '/app/changed': 'good' });

    for (const [subject, ...flags] of [
      ['"/never"', '--key=/other', '--key=/never', '--apply'],
      [BACKUP, '--prefix=/app/new'],
    ] as const) {
      const { stderr } = await backup.run('HISTORY_NOT_RESTORED', 'undo', ...flags);
      assert.match(stderr, new RegExp(`HISTORY_NOT_RESTORED: .*${subject}`));
    }
  },
);
withoutPair(
  'undo-lease-from-backup',
  "a backup has the TTL of its keys' ended leases",
  async ({ world, keys, backup, saveBackup }) => {
    const lease = await keys.grant(600);
    await keys.put('/leased', 'good', lease);
    await saveBackup();
    await keys.revoke(lease);
    await keys.compact();
    const undo = ['--prefix=/', '--apply'];
    const { actions } = await backup.undo('HISTORY_NOT_RESTORED', ...undo);
    assert.deepEqual(actions, ['lease-ended /leased']);
    await backup.undo(0, ...undo, '--ended-leases=regrant');
    const { leases, store } = world.stateOf(world.primary);
    assert.deepEqual([leases.get(lease)?.ttl, store.keysOf(lease)], [600, ['/leased']]);
  },
);
withoutPair(
  'undo-expired-events',
  'expired Events are left out, and do not make an undo incomplete',
  async ({ keys, backup, saveBackup }) => {
    const event = '/registry/events/shop/web.1';
    const lease = await keys.grant();
    await keys.put(event, UNMARKED, lease);
    await keys.put(`${event}-encrypted`, 'k8s:enc:aescbc:v1:retired:x', lease);
    await keys.put('/config');
    await saveBackup();
    await keys.revoke(lease);
    await keys.delete('/config');
    await keys.compact();
    const { stdout } = await backup.run(0, 'undo', '--prefix=/', '--apply');
    assert.match(stdout, /1 restored, 2 left alone \(expired Event\)/);
    assert.ok(!stdout.includes(event));
    const detached = await backup.undo(0, '--prefix=/', '--apply', '--ended-leases=detach');
    assert.deepEqual([detached.complete, detached.warnings], [true, []]);
    assert.deepEqual(keys.contents(), { '/config': 'good' });
    await backup.undo(0, `--key=${event}`, '--apply', '--ended-leases=5m');
    assert.equal(keys.contents()[event], UNMARKED);
  },
);
withoutPair(
  'undo-deletes-with-backup',
  'with --deletes, a key comes from the backup only if the cluster has compacted it',
  async ({ keys, backup, saveBackup }) => {
    await keys.put('/early', 'old');
    const saved = await keys.put('/late', 'old');
    await saveBackup();
    await keys.delete('/early');
    await keys.put('/late', 'newer');
    await keys.compact();
    await keys.delete('/late');
    const { stdout } = await backup.run(0, 'undo', ...DELETES);
    assert.match(stdout, new RegExp(`Warning: .* revision ${saved}\\b`));
    await backup.follow(0, stdout);
    assert.deepEqual(keys.contents(), { '/early': 'old', '/late': 'newer' });
  },
);

/* Kubernetes' objects. */

const object = (uid: string, owner?: string): string =>
  JSON.stringify({
    apiVersion: 'v1',
    metadata: {
      uid,
      ownerReferences: owner && [
        { apiVersion: 'apps/v1', kind: 'StatefulSet', name: owner, uid: owner },
      ],
    },
  });

withoutPair(
  'undo-in-live-namespace',
  'objects in a namespace that stays are deleted only by a closed range',
  async ({ keys, live }) => {
    const pod = '/registry/pods/live/web';
    const selection = ['--namespace=live', `--revisions=${await keys.put(pod)}..`];
    const listing = await live.run(0, 'history', ...selection);
    const { stderr } = await live.follow(2, listing.stderr, '--apply');
    assert.deepEqual(keys.contents(), { [pod]: 'good' });
    await live.follow(0, stderr);
    assert.deepEqual(keys.contents(), {});
  },
);
withoutPair(
  'undo-terminating',
  'an object is not restored into a terminating namespace, or with its mark',
  async ({ keys, live }) => {
    const pod = '/registry/pods/closing/web';
    const claim = '/registry/persistentvolumeclaims/shop/data';
    await keys.put(pod, UNMARKED);
    for (const value of [UNMARKED, MARKED])
      await keys.putAll(['/registry/namespaces/closing', claim], value);
    await keys.compact();
    await keys.delete(pod, claim);
    const before = keys.contents();
    const plan = await live.undo(3, ...DELETES, '--apply');
    assert.deepEqual(plan.actions, [`terminating ${pod}`, `terminating ${claim}`]);
    assert.match(plan.keys.map(({ reason }) => reason).join(), /its namespace.*began before/);
    assert.deepEqual(keys.contents(), before);
  },
);
withoutPair(
  'undo-in-recreated-namespace',
  'an earlier deletion of a namespace does not hide a later loss in it',
  async ({ keys, live, backup, saveBackup }) => {
    const [namespace, secret] = ['/registry/namespaces/ci', '/registry/secrets/ci/new'];
    await keys.put(namespace, UNMARKED);
    await keys.delete(namespace);
    await keys.putAll([namespace, secret], UNMARKED);
    await saveBackup();
    await keys.delete(secret);
    await live.undo('HISTORY_NOT_RESTORED', '--namespace=ci', '--deletes', '--apply');
    await keys.compact();
    await backup.undo(0, '--namespace=ci', '--apply');
    assert.equal(keys.contents()[secret], UNMARKED);
  },
);
withoutPair(
  'undo-ciphertext',
  'ciphertext is skipped if no live object uses its key',
  async ({ keys, live }) => {
    const [old, current] = ['/registry/secrets/shop/old', '/registry/secrets/shop/current'];
    const only = '/registry/configmaps/shop/only';
    await keys.put(old, 'k8s:enc:aescbc:v1:key1:x');
    await keys.putAll([current, '/registry/secrets/shop/kept', only], 'k8s:enc:aescbc:v1:key2:x');
    await keys.delete(old, current, only);
    const { actions } = await live.undo(3, ...DELETES, '--apply');
    assert.deepEqual(actions, [`unused-key ${old}`, `restore ${current}`, `restore ${only}`]);
    assert(!(old in keys.contents()));
    await live.undo(0, ...DELETES, '--allow-unused-keys', '--apply');
    assert(old in keys.contents());
  },
);
withoutPair(
  'undo-plain-secret',
  'only a live Secret shows that one from a backup may be unencrypted',
  async ({ keys, live, backup, saveBackup }) => {
    const secret = '/registry/secrets/shop/only';
    await keys.putAll(['/registry/namespaces/default', secret], object('uid'));
    await saveBackup();
    await keys.delete(secret);
    const { actions } = await backup.undo(3, `--key=${secret}`, '--apply');
    assert.deepEqual(actions, [`unused-key ${secret}`]);
    await live.undo(0, ...DELETES, '--apply');
    assert(secret in keys.contents());
  },
);
withoutPair(
  'undo-owners-first',
  'under any prefix, owners come back first, and an object that does not stay is reported',
  async ({ world, keys, live }) => {
    const root = '/tenants/a/';
    const claim = `${root}persistentvolumeclaims/shop/db`;
    const [set, pod] = [`${root}statefulsets/shop/db`, `${root}pods/shop/db`];
    await keys.put(`${root}namespaces/default`, object('default'));
    await keys.put(claim, object('claim', 'db'));
    await keys.put(pod, object('pod'));
    await keys.put(set, object('db'));
    await keys.put('/app/carts/shop/1', 'no object');
    await keys.delete(claim, pod, set, '/app/carts/shop/1');
    const selection = ['--namespace=shop', '--deletes'];
    assert.equal((await live.list(...selection)).at(-1)?.entries, 3);
    const alone = await live.undo(0, `--key=${claim}`, '--deletes');
    assert.deepEqual(alone.actions, [`terminating ${claim}`]);

    const [{ actions }] = await Promise.all([
      live.undo(3, ...selection, '--apply'),
      world.until(() => pod in keys.contents(), WAIT_MS).then(() => keys.delete(pod)),
    ]);
    assert.deepEqual(actions, [`restore ${set}`, `restore ${claim}`, `deleted-again ${pod}`]);

    await keys.put('/tenants/b/namespaces/default', object('default'));
    await live.run(2, 'undo', ...selection);
    assert.equal((await live.undo(0, ...selection, `--prefix=${root}`)).actions.length, 3);
  },
);

/* With a pair. */

feature(
  'undo-advice-in-rehearsal',
  'during a rehearsal, undo names the command that ends it',
  MODES,
  [
    quiet,
    async stage => {
      const pair = commandsOf(serviceOf(stage));
      const revision = await keysOf(stage).put('/a');
      await rehearsal(stage);
      const { stdout, stderr } = await pair.run(2, 'undo');
      assert.match(stdout, new RegExp(`revision ${revision}\\b`));
      assert.match(stderr, /is in a rehearsal.*`etcd-syncer rehearse --end/);
      const { warnings } = await pair.undo(0, `--revisions=${revision}`);
      assert.match(warnings.join(), /`etcd-syncer rehearse --end/);
    },
  ],
);

feature(
  'undo-after-forced-switchover',
  'undo finds the primary although the standby has a copy of its promotion key',
  ['replica'],
  [
    begin('switchover --yes'),
    untilRecorded('promoting'),
    killProcesses,
    ({ operator }) =>
      operator.take(operator.service, { args: STANDBY_ONLY.split(' '), whileStopped: true }),
    recovery,
    async stage => {
      const line = `undo --from-cluster --deletes --prefix=${APP_PREFIX} --json`;
      const { stdout, stderr } = await spawn(serviceOf(stage), line).ended;
      assert(stdout.includes(`"cluster_id":"${idOf(stage, 'primary')}"`), stdout + stderr);
    },
  ],
);
