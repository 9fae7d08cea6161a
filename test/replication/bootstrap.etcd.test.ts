// @module-tag ci
// @module-tag data-safety

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { bulkKey, fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { differences, readContents } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { RestoredMember } from '../storage/snapshot/restored.ts';
import { both, release } from './bad-input-helpers.ts';
import {
  countInLastRun,
  DeleteWatch,
  leaseIdOf,
  outgrowLog,
  restartSource,
  shortLog,
} from './snapshot-helpers.ts';

const releases = (await releasesForLongSuites(1)).filter(({ version }) => version !== '3.5.16');
/** Enough keys for a test to intervene while they are loaded and written. */
const MANY_KEYS = 200_000;
const PENDING = 'received a snapshot from the leader';

class Folder {
  readonly path = mkdtempSync(join(tmpdir(), 'etcd-syncer-bootstrap-'));

  file(name: string): string {
    return join(this.path, name);
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly output: string;
}

/** Runs `bootstrap` with the pair's clusters and data directory. */
async function startBootstrap(pair: Pair, args: readonly string[]): Promise<Program> {
  return new Program([
    'bootstrap',
    `--source-endpoints=${pair.source.endpoints.join(',')}`,
    `--dest-endpoints=${pair.destination.endpoints.join(',')}`,
    `--data-dir=${pair.syncer.dataDir}`,
    `--listen-peer-urls=${pair.syncer.peerUrl}`,
    ...(args.some(arg => arg.startsWith('--http-listen'))
      ? []
      : [`--http-listen=127.0.0.1:${await freePort()}`]),
    ...args,
  ]);
}

async function bootstrap(pair: Pair, ...args: string[]): Promise<CommandResult> {
  await using program = await startBootstrap(pair, args);
  const code = await program.exited();
  return { code, stdout: program.stdout, output: program.stdout + program.stderr };
}

async function expectNothingToApply(pair: Pair, ...args: string[]): Promise<void> {
  const { code, stdout, output } = await bootstrap(pair, ...args, '--json');
  expect(code, output).toBe(0);
  const { operations, preview, comparisonDue } = JSON.parse(stdout);
  expect({ operations, preview, comparisonDue }).toEqual({ operations: 0, comparisonDue: false });
}

async function fillMixed({ source }: Pair, keys: number): Promise<void> {
  await fill({ endpoints: source.endpoints, from: 0, to: keys }, number => `value ${number}`);
  const lease = leaseIdOf(await source.etcdctl(['lease', 'grant', '600']));
  await source.etcdctl(['put', 'leased', 'v', `--lease=${lease}`]);
  await source.etcdctl(['del', bulkKey(0), bulkKey(10)]);
  await source.etcdctl(['user', 'add', 'ann:secret']);
}

/** Returns all keys of a cluster with their revisions, including the checkpoint. */
const dumpKeys = (cluster: EtcdCluster): Promise<string> =>
  cluster.etcdctl(['get', '', '--prefix', '-w', 'json']);

describe.each(releases.map(programs => [programs.version, programs] as const))(
  'a backup file of %s',
  (_, source) => {
    test('`run` continues from the log while the source still has it, and from a snapshot otherwise', async () => {
      using folder = new Folder();
      await using pair = await Pair.start({
        source,
        destination: release,
        sourceFlags: shortLog(source),
      });
      await fillMixed(pair, 2_000);
      const file = folder.file('backup.db');
      await pair.source.etcdctl(['snapshot', 'save', file]);
      const saved = await readContents(pair.source.endpoints);
      await pair.source.etcdctl(['put', 'after', 'the backup']);

      const first = await bootstrap(pair, `--snapshot=${file}`);
      expect(first.code, first.output).toBe(0);
      expect(differences(saved, await readContents(pair.destination.endpoints))).toEqual([]);
      const before = await dumpKeys(pair.destination);
      await expectNothingToApply(pair, `--snapshot=${file}`);
      expect(keysIn(await dumpKeys(pair.destination))).toEqual(keysIn(before));

      pair.syncer.start();
      await pair.syncer.caughtUp();
      expect(pair.syncer.output).not.toContain(PENDING);
      expect(await pair.settledDifferences()).toEqual([]);
      expect((await pair.syncer.status()).destination.operations).toBeLessThan(20);
      await pair.syncer.kill('SIGTERM');

      // The state was created from this file, and has moved past it since.
      await expectNothingToApply(pair, `--snapshot=${file}`, '--dry-run');
      // A new data directory would not roll the destination back to the file either.
      const withNewDataDir = [
        `--snapshot=${file}`,
        '--dry-run',
        `--data-dir=${folder.file('anew')}`,
      ];
      await expectNothingToApply(pair, ...withNewDataDir);

      // The source discards the entries that the learner needs, so it has to send a snapshot.
      await restartSource(pair.source);
      await outgrowLog(pair.source, source);
      pair.syncer.start();
      await pair.syncer.caughtUp();
      expect(countInLastRun(pair.syncer.output, PENDING)).toBe(1);
      expect(await pair.settledDifferences()).toEqual([]);
      expect(await pair.destination.etcdctl(['user', 'list'])).toBe('ann\n');
    });
  },
);

describe('bootstrap from a file', () => {
  test('rejects a foreign or damaged file with the matching code, and writes nothing', async () => {
    using folder = new Folder();
    await using pair = await Pair.start(both);
    await using other = await EtcdCluster.start({ programs: release });
    await other.etcdctl(['put', 'a', 'b']);
    await other.etcdctl(['snapshot', 'save', folder.file('foreign.db')]);
    await fill(
      { endpoints: pair.source.endpoints, from: 0, to: 5_000 },
      number => `value ${number}`,
    );
    const file = folder.file('backup.db');
    await pair.source.etcdctl(['snapshot', 'save', file]);
    const bytes = readFileSync(file);
    const hash = Buffer.from(bytes);
    hash[hash.length >> 1] = (hash[hash.length >> 1] ?? 0) ^ 1;
    writeFileSync(folder.file('hash.db'), hash);
    writeFileSync(folder.file('short.db'), bytes.subarray(0, 8_192));
    // Drop the trailing hash, so that the pages themselves are validated.
    const pages = Buffer.from(bytes.subarray(0, -32));
    // Damage every page with this value, since one may be a free page that is never read.
    for (let at = pages.indexOf('value 2500'); at >= 0; at = pages.indexOf('value 2500')) {
      pages.fill(0xff, at - (at % 4_096), at - (at % 4_096) + 4_096);
    }
    writeFileSync(folder.file('pages.db'), pages);
    await using watch = await DeleteWatch.start(pair.destination);
    for (const [name, code] of [
      ['foreign.db', 'SNAPSHOT_FOREIGN'],
      ['hash.db', 'SNAPSHOT_HASH'],
      ['short.db', 'SNAPSHOT_DAMAGED'],
      ['pages.db', 'SNAPSHOT_DAMAGED'],
      ['none.db', 'SNAPSHOT_READ'],
    ]) {
      const result = await bootstrap(pair, `--snapshot=${folder.file(name ?? '')}`);
      expect([name, result.code], result.output).toEqual([name, 3]);
      expect(result.output).toContain(`${code}: `);
    }
    expect(await pair.destination.etcdctl(['get', '', '--prefix', '--keys-only'])).toBe('');
    expect(watch.puts).toBe(0);
    // The intact file still loads.
    expect((await bootstrap(pair, `--snapshot=${file}`)).code).toBe(0);
  });

  nightlyTest('variant')(
    '--dry-run writes nothing, and its counts match the real run',
    async () => {
      using folder = new Folder();
      await using pair = await Pair.start(both);
      await fillMixed(pair, 1_000);
      const file = folder.file('backup.db');
      await pair.source.etcdctl(['snapshot', 'save', file]);
      // 500 equal keys, 100 with different values, and 3 that the source lacks.
      await fill({ endpoints: pair.destination.endpoints, from: 400, to: 1_000 }, number =>
        number < 900 ? `value ${number}` : 'another',
      );
      for (const key of ['a', 'foreign/1', 'z']) await pair.destination.etcdctl(['put', key, 'v']);
      const before = await dumpKeys(pair.destination);
      const refused = await bootstrap(pair, `--snapshot=${file}`, '--dry-run');
      expect([refused.code, refused.output.includes('DEST_NOT_EMPTY: ')]).toEqual([3, true]);
      const expected = { keys: 991, puts: 491, leaseGrants: 1, authChanges: 1 };
      for (const [mode, deletes] of [
        ['merge', 0],
        ['prune', 3],
      ] as const) {
        const result = await bootstrap(
          pair,
          `--snapshot=${file}`,
          '--dry-run',
          '--json',
          `--on-nonempty=${mode}`,
        );
        expect(result.code, result.output).toBe(0);
        const { preview } = JSON.parse(result.stdout) as { preview: unknown };
        expect(preview).toEqual({ ...expected, deletes });
      }
      expect(await dumpKeys(pair.destination)).toBe(before);
      expect(await pair.destination.etcdctl(['user', 'list'])).toBe('');
      expect(await pair.destination.etcdctl(['lease', 'list'])).toContain('found 0 leases');
      const done = await bootstrap(pair, `--snapshot=${file}`, '--on-nonempty=prune', '--json');
      expect(done.code, done.output).toBe(0);
      expect(JSON.parse(done.stdout)).toMatchObject({ operations: 494 });
      const found = differences(
        await readContents(pair.source.endpoints),
        await readContents(pair.destination.endpoints),
      );
      expect(found).toEqual([]);
    },
  );

  nightlyTest('large-size')(
    'the same command resumes after SIGTERM (INTERRUPTED) or SIGKILL',
    async () => {
      using folder = new Folder();
      await using pair = await Pair.start(both);
      await fill(
        { endpoints: pair.source.endpoints, from: 0, to: MANY_KEYS },
        number => `value ${number}`,
      );
      const file = folder.file('backup.db');
      await pair.source.etcdctl(['snapshot', 'save', file]);
      let codes: (number | null)[] = [];
      for (const [signal, message] of [
        ['SIGTERM', 'loading a snapshot'],
        ['SIGKILL', 'loading a snapshot'],
        ['SIGTERM', '"msg":"seeding"'],
        ['SIGKILL', '"msg":"seeding"'],
      ] as const) {
        await using program = await startBootstrap(pair, [`--snapshot=${file}`]);
        await until(
          async () => Promise.resolve((program.stdout + program.stderr).includes(message)),
          `the output to contain ${message}`,
        );
        codes = [...codes, await program.kill(signal)];
        if (signal === 'SIGTERM')
          expect(`${codes.at(-1)} ${program.stderr}`).toContain('INTERRUPTED: ');
      }
      expect(codes).toEqual([3, null, 3, null]);
      const result = await bootstrap(pair, `--snapshot=${file}`);
      expect(result.code, result.output).toBe(0);
      expect(result.output).toContain('"resumed":');
      const found = differences(
        await readContents(pair.source.endpoints),
        await readContents(pair.destination.endpoints),
      );
      expect(found).toEqual([]);
    },
  );

  nightlyTest('large-size')('reports progress in the log, /status and /metrics', async () => {
    using folder = new Folder();
    await using pair = await Pair.start(both);
    await fill(
      { endpoints: pair.source.endpoints, from: 0, to: MANY_KEYS },
      number => `value ${number}`,
    );
    const file = folder.file('backup.db');
    await pair.source.etcdctl(['snapshot', 'save', file]);
    const http = `127.0.0.1:${await freePort()}`;
    await using program = await startBootstrap(pair, [
      `--snapshot=${file}`,
      `--http-listen=${http}`,
    ]);
    const get = async (path: string): Promise<string> =>
      (await fetch(`http://${http}${path}`)).text();
    let loading: { total: number; writes: number; done: number } | undefined;
    await until(async () => {
      const { phase, bootstrap: progress } = JSON.parse(await get('/status'));
      expect(phase).toBe('bootstrapping');
      if (progress?.step === 'loading' && progress.writes > 0) loading = progress;
      return loading !== undefined;
    }, 'keys to be written while the file is loading');
    // Pause the destination, to leave time for the checks and for a progress line in the log.
    pair.destination.members[0]?.signal('SIGSTOP');
    expect(loading).toMatchObject({ step: 'loading', total: MANY_KEYS });
    expect(loading?.done).toBeGreaterThanOrEqual(loading?.writes ?? 0);
    const metrics = await get('/metrics');
    expect(metrics).toMatch(/^etcd_syncer_bootstrap_[a-z_]+(\{[^}]*\})? [0-9.e+]+$/m);
    await until(
      async () => /(loading|comparing) the snapshot: /.test(program.stderr),
      'a progress line in the log',
    );
    pair.destination.members[0]?.signal('SIGCONT');
    expect(await program.exited()).toBe(0);
    expect(program.stderr).not.toContain('\r');
  });
});

describe('--from-source', () => {
  test('exits if the backup cannot be written, since the leader would resend its snapshot forever', async () => {
    using folder = new Folder();
    await using pair = await Pair.start({ ...both, sourceFlags: shortLog(release) });
    await outgrowLog(pair.source, release);
    const keepAs = (name: string) =>
      bootstrap(pair, '--from-source', `--snapshot-out=${folder.file(name)}`);
    const missingDir = await keepAs('none/kept.db');
    expect([missingDir.code, missingDir.output.includes('SNAPSHOT_WRITE: ')]).toEqual([3, true]);
    expect(missingDir.output).not.toContain('joined the primary as a learner');
    // The name is valid, but too long with its temporary suffix. Checking the directory does not
    // reveal that.
    const result = await keepAs('x'.repeat(250));
    expect([result.code, result.output.includes('\nSNAPSHOT_WRITE: ')], result.output).toEqual([
      3,
      true,
    ]);
    expect(result.output.split('"msg":"received a snapshot"')).toHaveLength(2);
  });

  test.each(releases.map(programs => [programs.version, programs] as const))(
    "from a snapshot of %s: saves a backup that the same release's tool can restore",
    async (_, source) => {
      using folder = new Folder();
      await using pair = await Pair.start({
        source,
        destination: release,
        sourceFlags: shortLog(source),
      });
      await fillMixed(pair, 500);
      await outgrowLog(pair.source, source);
      const file = folder.file('kept.db');
      const result = await bootstrap(pair, '--from-source', `--snapshot-out=${file}`);
      expect(result.code, result.output).toBe(0);
      expect(result.output).toContain(PENDING);
      expect(existsSync(file)).toBe(true);
      const contents = await readContents(pair.source.endpoints);
      expect(differences(contents, await readContents(pair.destination.endpoints))).toEqual([]);
      await using restored = await RestoredMember.start(source, file);
      await until(async () => {
        const { keys } = await readContents([restored.member.clientUrl]);
        return differences({ keys, leases: contents.leases }, contents).length === 0;
      }, 'the restored member to serve the data');
      // The existing file is reported before a snapshot is requested, or the leader would keep
      // resending it.
      const again = await bootstrap(pair, '--from-source', `--snapshot-out=${file}`);
      expect([again.code, again.output.includes('SNAPSHOT_WRITE: ')]).toEqual([3, true]);
      pair.syncer.start();
      await pair.syncer.caughtUp();
      expect(await pair.settledDifferences()).toEqual([]);
    },
  );
});

/** Keys with their revisions, without the checkpoint. */
function keysIn(printed: string): string[] {
  const { kvs } = JSON.parse(printed) as { kvs: { key: string; mod_revision: number }[] };
  return kvs
    .filter(({ key }) => !Buffer.from(key, 'base64').toString().startsWith('__etcd_syncer__/'))
    .map(({ key, mod_revision }) => `${key} ${mod_revision}`);
}
