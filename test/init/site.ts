import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import type { AssessedStatus } from '../../src/server/status/status.ts';
import { formatSummary } from '../../src/server/status/text/summary-text.ts';
import { type ClusterOptions, EtcdCluster } from '../kit/cluster.ts';
import { createKubeadmFolder } from '../kit/etcd-pki.ts';
import { servicesUnder } from '../kit/main-file.ts';
import { freePort, freePortRange } from '../kit/ports.ts';
import { type Build, Program } from '../kit/program.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { runCommand } from '../kit/run-command.ts';
import { until } from '../kit/until.ts';
import { both } from '../replication/bad-input-helpers.ts';

export const programs =
  (await releasesForLongSuites()).find(({ version }) => /^3\.[67]/.test(version)) ?? both.source;
export const PASSWORD = 'correct: horse';
export const PKI = ['--source-pki=primary', '--dest-pki=standby'];

/** For the learner and the virtual members. */
const PEER_PORTS = 13;

type Extra = Partial<ClusterOptions>;

/** Two clusters, and a folder in which an operator runs the commands. */
export async function setUp({
  hasPki = false,
  sourceSize = 1,
  destination = {} as Extra,
  release = programs,
  createPki = createKubeadmFolder,
} = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-init-'));
  const optionsOf = async (name: string): Promise<ClusterOptions> => ({
    programs: release,
    ...(hasPki && (await createPki(join(dir, name)))),
  });
  const [source, dest] = await EtcdCluster.startBoth(
    { ...(await optionsOf('primary')), size: sourceSize },
    { ...(await optionsOf('standby')), ...destination },
  );
  onTestFinished(async () => {
    await Promise.all([source, dest].map(cluster => cluster[Symbol.asyncDispose]()));
    rmSync(dir, { recursive: true });
  });
  const start = (args: readonly string[], env = {}, build: Build = {}): Program =>
    new Program(
      args,
      { ...servicesUnder(dir), ...env },
      { ...build, launcher: ['env', '-C', dir] },
    );
  const exec = async (args: readonly string[], env = {}) => {
    await using program = start(args, env);
    return { code: await program.exited(), output: program.stdout + program.stderr };
  };
  const endpoints = [
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${dest.endpoints}`,
  ];
  const file = join(dir, 'etcd-syncer.yaml');
  const text = (): string => readFileSync(file, 'utf8');
  let httpAddress: string | undefined;
  const serveAgain = async (args: readonly string[]): Promise<Program> => {
    httpAddress = `127.0.0.1:${await freePort()}`;
    return start([...args, `--http-listen=${httpAddress}`]);
  };
  /** Starts the service, but not at the ports that `init` chose: a concurrent test's may be the same. */
  const serve = async (args: readonly string[] = ['run', `--config=${file}`]): Promise<Program> => {
    const peerPort = await freePortRange(PEER_PORTS);
    writeFileSync(file, text().replace(/(?<=^listen-peer-urls: .*:)\d+/m, String(peerPort)));
    return await serveAgain(args);
  };
  /** Waits until the text of `status` matches, without a process for each poll. */
  const untilStatus = (pattern: RegExp): Promise<void> =>
    until(async () => {
      const response = await fetch(`http://${httpAddress}/status?fresh`);
      expect(formatSummary((await response.json()) as AssessedStatus)).toMatch(pattern);
      return true;
    }, 'the status');
  return {
    dir,
    source,
    dest,
    endpoints,
    start,
    serve,
    serveAgain,
    untilStatus,
    exec,
    text,
    written: (): Record<string, unknown> => parse(text()),
    init: (...flags: string[]) => exec(['init', ...endpoints, ...flags]),
    /** Starts the service as `init` printed it, until a new write reaches the destination. */
    async expectReplication(
      { code, output }: { code: number | null; output: string },
      ready = async () => true,
    ) {
      expect({ code, output }).toEqual({
        code: 0,
        output: expect.stringContaining('Preflight passed'),
      });
      await using syncer = await serve(printedCommand(output, 'run'));
      await source.etcdctl(['put', 'after', 'the-start']);
      const hasArrived = async (): Promise<boolean> =>
        (await dest.etcdctl(['get', 'after', '--consistency=s'])).includes('the-start') &&
        (await ready());
      await until(hasArrived, 'the write').catch((cause: unknown) => {
        throw new Error(syncer.stdout + syncer.stderr, { cause });
      });
    },
  };
}

export async function enableAuth(cluster: EtcdCluster): Promise<void> {
  await cluster.etcdctl(['user', 'add', 'root', `--new-user-password=${PASSWORD}`]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [...cluster.ctlFlags, '--user=root', `--password=${PASSWORD}`];
}

/** Runs the commands that `init` has printed for the gateway's login. */
export async function createGatewayLogin(
  output: string,
  { etcdctl } = programs,
  variables = {},
): Promise<void> {
  const commands = output.match(/^ +sh .*/gm) ?? [];
  expect(commands).not.toEqual([]);
  const env = { PATH: `${dirname(etcdctl)}:${process.env.PATH}`, ...variables };
  await runCommand('sh', ['-ec', commands.join('\n')], { env });
}

/** Returns the arguments of a command that `init` has printed. */
export function printedCommand(output: string, name: string): string[] {
  const [, command] = new RegExp(`^ +etcd-syncer (${name} .*)`, 'm').exec(output) ?? [];
  if (command === undefined) throw new Error(`init printed no ${name} command:\n${output}`);
  return command.split(' ');
}
