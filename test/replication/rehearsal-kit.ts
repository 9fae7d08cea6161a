import { expect } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { type ClusterOptions, EtcdCluster } from '../kit/cluster.ts';
import { freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { OperatorToken } from '../mirror/check/operator-token.ts';

export const programs = await binariesFor('3.6');
export const REHEARSE = ['rehearse', '--yes'];
export const UNDO = ['promote', '--undo', '--yes'];

/** Two clusters, and instances that replicate between them, by default in mirror mode. */
export async function startPair(
  flags: readonly string[] = [],
  count = 1,
  cluster: Partial<ClusterOptions> = {},
  standbyCluster = cluster,
) {
  const [source, standby] = await EtcdCluster.startBoth(
    { programs, ...cluster },
    { programs, ...standbyCluster },
  );
  const scheme = cluster.tls?.peer === undefined ? 'http' : 'https';
  const token = new OperatorToken();
  const clusters = [
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${standby.endpoints}`,
  ];
  const options = [...clusters, '--join', token.flag, ...flags];
  const instances: Syncer[] = [];
  for (let i = 0; i < count; i += 1) {
    // In replica mode, the virtual members use the ports after the learner's.
    const peerUrl = `${scheme}://127.0.0.1:${await freePortRange(13)}`;
    instances.push(await Syncer.create([...options, `--instance-name=r${i}`], { peerUrl }));
  }
  const [syncer] = instances as [Syncer];
  const start = (args: readonly string[], at = syncer): Program => {
    const own = [`--data-dir=${at.dataDir}`, `--http-listen=${at.httpAddress}`];
    return new Program([...args, ...options, ...own, `--listen-peer-urls=${at.peerUrl}`]);
  };
  const command = async (args: readonly string[], exitCode = 0, at = syncer): Promise<string> => {
    const program = start(args, at);
    expect(await program.exited(), program.stdout + program.stderr + at.output).toBe(exitCode);
    return program.stdout + program.stderr;
  };
  /** Runs a command with --json, and returns its result. */
  const json = async (args: readonly string[], exitCode = 0) => {
    const program = start([...args, '--json']);
    expect(await program.exited(), program.stdout + program.stderr + syncer.output).toBe(exitCode);
    return JSON.parse(program.stdout);
  };
  return {
    source,
    standby,
    syncer,
    instances,
    start,
    command,
    json,
    async [Symbol.asyncDispose]() {
      for (const each of [...instances, source, standby]) await each[Symbol.asyncDispose]();
      token[Symbol.dispose]();
    },
  };
}

export async function run(cluster: EtcdCluster, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await cluster.etcdctl(command.split(' '));
}

export async function revisionOf(cluster: EtcdCluster): Promise<number> {
  return JSON.parse(await cluster.etcdctl(['get', 'x', '-w', 'json'])).header.revision;
}

export async function untilReceived(syncer: Syncer, source: EtcdCluster): Promise<void> {
  const [{ Status }] = JSON.parse(await source.etcdctl(['endpoint', 'status', '-w', 'json']));
  await syncer.until(({ positions }) => positions.committed >= Status.raftIndex);
}

export const isRehearsing = ({ phase }: { phase: string }): boolean => phase === 'rehearsing';
