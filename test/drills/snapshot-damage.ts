import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { seededRandom } from '../kit/load.ts';
import { CommandError, runCommand } from '../kit/run-command.ts';
import { stateOfFile } from '../storage/snapshot/compare.ts';
import { Folder, outcome, type ParsedSnapshot, withTrailer } from '../storage/snapshot/file.ts';
import { History, ROOT_PASSWORD } from '../storage/snapshot/history.ts';
import { snapshotTool, toolEnvironment } from '../storage/snapshot/restored.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';

const OPERATIONS = 200;
const HASH_BYTES = 32;
const CODE = /^SNAPSHOT_(DAMAGED|HASH|NOT_BBOLT): /;
/** Some damage sends bbolt into an endless loop. */
const TOOL_TIMEOUT_MS = 30_000;

type Damage = (data: Buffer, below: (limit: number) => number) => Buffer;

const flipped: Damage = (data, below) => {
  const at = below(data.length);
  data.writeUInt8(data.readUInt8(at) ^ (1 << below(8)), at);
  return data;
};
const truncated: Damage = (data, below) => data.subarray(0, below(data.length));

/**
 * Compares etcd-syncer with etcd's own tool on damaged snapshots. A file that the tool rejects must
 * never load as a different state.
 */
export const snapshotDamage: Drill = {
  name: 'snapshot-damage',
  about: "flipped bits and truncated files, compared with etcd's own tool",
  async run(options, findings) {
    using folder = new Folder();
    const path = folder.path('saved.db');
    await saveHistory(options, path);
    const saved = readFileSync(path).subarray(0, -HASH_BYTES);
    const whole = await outcome(folder.write(saved, 'whole.db'));
    if (typeof whole === 'string') throw new Error(whole);
    if (await isRefused(options.source, folder.path('whole.db'))) {
      throw new Error('the tool rejects the undamaged file');
    }
    findings.figure('file size in bytes, rows', `${saved.length}, ${whole.rows.length}`);
    await compareWithTool(options, findings, folder, {
      what: 'a flipped bit',
      damage: flipped,
      saved,
      whole,
    });
    await compareWithTool(options, findings, folder, {
      what: 'a truncated file',
      damage: truncated,
      saved,
      whole,
    });
    await checkWithHash(options, findings, folder, saved);
  },
};

async function saveHistory({ source, seed }: DrillOptions, path: string): Promise<void> {
  await using cluster = await EtcdCluster.start({ programs: source });
  const history = new History(cluster.endpoints, seed);
  try {
    await history.run(OPERATIONS);
    await cluster.etcdctl([`--user=root:${ROOT_PASSWORD}`, 'snapshot', 'save', path]);
  } finally {
    history.close();
  }
}

interface Case {
  readonly what: string;
  readonly damage: Damage;
  readonly saved: Buffer;
  readonly whole: ParsedSnapshot;
}

async function compareWithTool(
  { source, seed, flips }: DrillOptions,
  findings: Findings,
  folder: Folder,
  { what, damage, saved, whole }: Case,
): Promise<void> {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const count = { both: 0, usAlone: 0, toolAlone: 0, neitherSame: 0, neitherOther: 0 };
  const faults: string[] = [];
  for (let round = 0; round < flips; round += 1) {
    const path = folder.write(damage(Buffer.from(saved), below));
    const loaded = await outcome(path);
    const tool = await isRefused(source, path);
    if (typeof loaded === 'string') {
      if (!CODE.test(loaded)) faults.push(`${what} ${round}: ${loaded}`);
      count[tool ? 'both' : 'usAlone'] += 1;
    } else {
      const isSame = isDeepStrictEqual(contents(loaded), contents(whole));
      if (tool && !isSame)
        faults.push(`${what} ${round}: loaded a different state from a file that the tool rejects`);
      count[tool ? 'toolAlone' : isSame ? 'neitherSame' : 'neitherOther'] += 1;
    }
  }
  findings.figure(
    `${what}, without a hash: rejected by both; by etcd-syncer only; by the tool only, with the correct state`,
    `${count.both}; ${count.usAlone}; ${count.toolAlone}`,
  );
  findings.figure(
    `${what}: accepted by both, with the correct state; with a changed value`,
    `${count.neitherSame}; ${count.neitherOther}`,
  );
  findings.none(
    `${what}: no error code, or a wrong state from a file that the tool rejects`,
    faults,
  );
}

/** With the trailing hash, every flipped bit must be detected. */
async function checkWithHash(
  { seed, flips }: DrillOptions,
  findings: Findings,
  folder: Folder,
  saved: Buffer,
): Promise<void> {
  const random = seededRandom(seed + 1);
  const whole = withTrailer(saved);
  const faults: string[] = [];
  for (let round = 0; round < flips; round += 1) {
    const damaged = flipped(Buffer.from(whole), limit => Math.floor(random() * limit));
    const loaded = await outcome(folder.write(damaged));
    if (typeof loaded !== 'string') faults.push(`round ${round}: accepted`);
    else if (!CODE.test(loaded)) faults.push(`round ${round}: ${loaded}`);
  }
  findings.none(`${flips} flipped bits with a trailing hash: accepted, or no error code`, faults);
}

/** Everything that replication reads from a file. */
function contents(everything: ParsedSnapshot): unknown {
  const { index, term } = everything.meta;
  return { index, term, ...stateOfFile(everything) };
}

/** Whether `snapshot status` fails in any way. From etcd 3.5 on, it checks the whole database. */
async function isRefused(programs: EtcdBinaries, path: string): Promise<boolean> {
  try {
    await runCommand(snapshotTool(programs), ['snapshot', 'status', path], {
      env: toolEnvironment(),
      timeoutMs: TOOL_TIMEOUT_MS,
    });
    return false;
  } catch (error) {
    if (error instanceof CommandError) return true;
    throw error;
  }
}
