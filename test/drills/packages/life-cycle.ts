import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { Status } from '../../../src/server/status/status.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { settledDifferences } from '../../kit/compare.ts';
import { Load } from '../../kit/load.ts';
import { freePort } from '../../kit/ports.ts';
import { runCommand } from '../../kit/run-command.ts';
import { until } from '../../kit/until.ts';
import type { DrillOptions, Findings } from '../findings.ts';
import type { CommandLine } from './debian-root.ts';

const REQUESTS = 200;
/** Long enough for an emulated processor. */
const SETTLE_MS = 300_000;

export interface Installation {
  readonly name: string;
  /** The host directory that the program sees as /. The other paths are inside it. */
  readonly root: string;
  readonly configFile: string;
  readonly dataDir: string;
  /** Runs etcd-syncer with that configuration file. */
  readonly cli: CommandLine;
  readonly service: CommandLine;
  upgrade(): Promise<unknown>;
}

/** Replicates between two new clusters, upgrades, loses the source, promotes, and restarts. */
export async function runLifeCycle(
  installation: Installation,
  options: DrillOptions,
  findings: Findings,
): Promise<void> {
  const {
    name,
    root,
    dataDir,
    cli: [program, ...prefix],
  } = installation;
  const configFile = join(root, installation.configFile);
  const cli = (...args: string[]): Promise<string> => runCommand(program, [...prefix, ...args]);
  await using source = await EtcdCluster.start({ programs: options.source });
  await using destination = await EtcdCluster.start({ programs: options.destination });
  const [peer, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const get = async (path: string): Promise<string> =>
    (await fetch(`http://${http}${path}`)).text();
  const status = async (): Promise<Status> => JSON.parse(await get('/status'));
  const config = stringify({
    join: true,
    'source-endpoints': source.endpoints,
    'dest-endpoints': destination.endpoints,
    'listen-peer-urls': [`http://${peer}`],
    'initial-advertise-peer-urls': [`http://${peer}`],
    'http-listen': http,
    'data-dir': dataDir,
    'log-level': 'warn',
  });
  await writeFile(configFile, config);
  const replicate = async (when: string): Promise<void> => {
    await until(async () => (await status()).phase === 'replicating', 'replication', SETTLE_MS);
    const load = new Load({ endpoints: source.endpoints, seed: options.seed });
    await until(() => load.done >= REQUESTS, 'the load').finally(() => load.stop());
    findings.none(
      `${name}: differences ${when}`,
      await settledDifferences(source, destination, SETTLE_MS),
    );
  };

  await whileRunning(installation.service, () => replicate('after the installation'));

  const before = await checksums(join(root, dataDir));
  await installation.upgrade();
  await source.etcdctl(['put', 'written-during-the-upgrade', '1']);
  const after = await checksums(join(root, dataDir));
  findings.check(
    `${name}: the upgrade keeps the data`,
    after === before,
    `${after.trim().split('\n').length} files`,
  );
  findings.check(
    `${name}: the upgrade keeps the configuration`,
    (await readFile(configFile, 'utf8')) === config,
    '',
  );

  await whileRunning(installation.service, async () => {
    await replicate('after the upgrade');
    const { version, commit } = await status();
    const expectText = (what: string, text: string, part: string): void =>
      findings.check(`${name}: ${what}`, text.includes(part), part);
    expectText('`version`', await cli('version'), `commit ${commit}`);
    expectText('build metric', await get('/metrics'), `version="${version}",commit="${commit}"`);
    expectText('status page', await get('/'), '<html');
    for (const member of source.members) await member.stop('SIGKILL');
    await cli('promote', '--accept-loss');
    expectText('phase after `promote`', (await status()).phase, 'promoted');
    expectText('write to the standby', await destination.etcdctl(['put', 'promoted', '1']), 'OK');
  });

  await whileRunning(installation.service, async () => {
    await until(
      async () => (await status()).phase === 'promoted',
      'the restart after the promotion',
      SETTLE_MS,
    );
  });
}

function checksums(dir: string): Promise<string> {
  return runCommand('find', [dir, '-type', 'f', '-exec', 'sha256sum', '{}', '+']);
}

/** Runs the service during `work`. Throws unless SIGTERM then stops it cleanly. */
async function whileRunning(
  [program, ...args]: CommandLine,
  work: () => Promise<void>,
): Promise<void> {
  const child = spawn(program, args, { stdio: ['ignore', 2, 2] });
  const exited = once(child, 'exit');
  try {
    await Promise.race([
      work(),
      exited.then(() => Promise.reject(new Error('the service exited by itself'))),
    ]);
  } finally {
    child.kill('SIGTERM');
    await exited;
  }
  if (child.exitCode !== 0)
    throw new Error(`the service ended with ${child.exitCode ?? child.signalCode}`);
}
