import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { CommandError, runCommand } from '../kit/run-command.ts';
import { until } from '../kit/until.ts';
import type { Drill } from './findings.ts';

/** Commands that operators and their scripts commonly run. */
const COMMANDS: readonly (readonly string[])[] = [
  ['endpoint', 'health', '--cluster'],
  ['endpoint', 'health', '--cluster', '-w', 'json'],
  ['member', 'list'],
  ['member', 'list', '-w', 'json'],
  ['endpoint', 'status', '--cluster'],
  ['endpoint', 'status', '--cluster', '-w', 'json'],
];

/**
 * Compares etcdctl's output for a source with etcd-syncer's learner and one with an ordinary
 * learner that has no client URL.
 */
export const etcdctl: Drill = {
  name: 'etcdctl',
  about: "etcdctl's output with etcd-syncer's learner, compared with an ordinary learner",
  async run(options, findings) {
    const clients = await availableReleases();
    await using plain = await EtcdCluster.start({ programs: options.source, size: 3 });
    const peerUrl = `http://127.0.0.1:${await freePort()}`;
    await until(
      async () => (await plain.addLearner(peerUrl)) > 0n,
      'the source to accept a learner',
    );
    const withLearner = new Map<string, CommandResult>();
    for (const { version, etcdctl: program } of clients) {
      for (const command of COMMANDS) {
        const name = `${version} ${command.join(' ')}`;
        withLearner.set(name, await runEtcdctl(program, plain, command));
      }
    }
    await using pair = await Pair.start({ ...options, sourceSize: 3 });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const codes = new Map<string, number>();
    for (const { version, etcdctl: program } of clients) {
      const different: string[] = [];
      for (const command of COMMANDS) {
        const name = `${version} ${command.join(' ')}`;
        const actual = await runEtcdctl(program, pair.source, command);
        const expected = withLearner.get(name);
        codes.set(`exit ${actual.code}`, (codes.get(`exit ${actual.code}`) ?? 0) + 1);
        if (expected?.code !== actual.code || expected.shape !== actual.shape) {
          different.push(
            `${command.join(' ')}: exit ${actual.code}, with an ordinary learner ${expected?.code}\n${actual.shape}\n--- with an ordinary learner\n${expected?.shape}`,
          );
        }
      }
      findings.none(`etcdctl ${version}, differences in ${COMMANDS.length} commands`, different);
    }
    findings.figure(
      'exit codes',
      [...codes].map(([code, count]) => `${count} times ${code}`).join(', '),
    );
  },
};

interface CommandResult {
  readonly code: number;
  /** The output, normalized to remove everything that varies between clusters. */
  readonly shape: string;
}

async function runEtcdctl(
  program: string,
  cluster: EtcdCluster,
  command: readonly string[],
): Promise<CommandResult> {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD'));
  const env = { ...Object.fromEntries(kept), ETCDCTL_API: '3' };
  const endpoint = `--endpoints=${cluster.members[0]?.clientUrl}`;
  try {
    return { code: 0, shape: shapeOf(await runCommand(program, [endpoint, ...command], { env })) };
  } catch (error) {
    if (!(error instanceof CommandError) || error.exitCode === undefined) throw error;
    return { code: error.exitCode, shape: shapeOf(error.stderr) };
  }
}

/**
 * Masks IDs, addresses, sizes and times, and sorts the lines. Words, columns and fields are kept.
 */
function shapeOf(output: string): string {
  if (/^\s*[[{]/.test(output)) return JSON.stringify(shapeOfJson(JSON.parse(output)), null, 1);
  return (
    output
      .replaceAll(/\bm[0-2]\b/g, 'NAME')
      .replaceAll(/127\.0\.0\.1:\d+/g, 'ADDRESS')
      .replaceAll(/\d+(\.\d+)?(ns|µs|ms|s)\b/g, 'TIME')
      .replaceAll(/\d+(\.\d+)? [kKMG]i?B\b/g, 'SIZE')
      .replaceAll(/\b\d+\.\d+\.\d+\b/g, 'VERSION')
      .replaceAll(/\b[0-9a-f]{12,16}\b/g, 'ID')
      .replaceAll(/(, )\d+\b/g, '$1NUMBER')
      // The columns IS LEADER and IS LEARNER of endpoint status.
      .replaceAll(/\b(true|false)(?=, (true|false), NUMBER)/g, 'IS-LEADER')
      .split('\n')
      .map(line => line.trim())
      .filter(line => line !== '')
      .toSorted()
      .join('\n')
  );
}

/** Keeps field names and booleans, and replaces other values with their types. */
function shapeOfJson(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(item => JSON.stringify(shapeOfJson(item))).toSorted();
  }
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [name, shapeOfJson(field)]),
    );
  }
  return typeof value === 'boolean' ? value : typeof value;
}
