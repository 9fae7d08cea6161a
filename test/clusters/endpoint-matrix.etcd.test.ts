// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePort, freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { headerOf } from '../replica/kit/ordinary-pair.ts';
import { type Mode, ROWS, type Row, type Side, WITHOUT_ETCD } from './endpoint-matrix.ts';

const programs = await binariesFor('3.6');
const LIFE_MS = 900_000;

interface Case {
  readonly mode: Mode;

  readonly sides: readonly Side[];
}

/** A refusal at one side would hide the other. */
const ONE_SIDE = (['mirror', 'replica'] as const).flatMap((mode): Case[] => [
  { mode, sides: ['source'] },
  { mode, sides: ['dest'] },
]);
/** The simulation has endpoints that are down. */
const CASES: readonly Case[] = [
  { mode: 'mirror', sides: ['source', 'dest'] },
  { mode: 'replica', sides: ['source', 'dest'] },
  ...ONE_SIDE,
];

test('every command has a row, unless it never dials etcd', async () => {
  const { output } = await execute(['--help-all']);
  const commands = [...output.matchAll(/^ {2}(?!help)([a-z][a-z-]+) /gm)].map(([, name]) => name);
  const covered = new Set([...ROWS.map(({ command }) => command.split(' ')[0]), ...WITHOUT_ETCD]);
  expect(commands.sort()).toEqual([...covered].sort());
});

for (const each of CASES) {
  const title = `${each.mode} mode with a foreign first endpoint at ${each.sides.join(' and ')}`;
  nightlyTest('drill')(title, { timeout: LIFE_MS }, () => runRows(each));
}

async function runRows({ mode, sides }: Case): Promise<void> {
  await using source = await EtcdCluster.start({ programs });
  await using standby = await EtcdCluster.start({ programs });
  await using foreign = await EtcdCluster.start({ programs });
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-matrix-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const key of ['undone', 'kept']) await source.etcdctl(['put', key, 'source']);
  await foreign.etcdctl(['put', 'undone', 'foreign']);
  const [untouched, standbyId] = [await describe(foreign), (await headerOf(standby)).id];

  const ports = { source: await freePort(), dest: await freePort() };
  const endpoints = (side: Side, { endpoints }: EtcdCluster) =>
    `--${side}-endpoints=${sides.includes(side) ? `http://127.0.0.1:${ports[side]},` : ''}${endpoints}`;
  const clusters = [`--mode=${mode}`, endpoints('source', source), endpoints('dest', standby)];
  const peerUrl = `http://127.0.0.1:${await freePortRange(13)}`;
  await using syncer = await Syncer.create([...clusters, '--join', '--after-promote'], { peerUrl });
  const isForeignPeer = sides.includes('source');
  const firstPeer = isForeignPeer
    ? foreign.members[0]?.peerUrl
    : `http://127.0.0.1:${ports.source}`;
  const peers = `${firstPeer},${source.members[0]?.peerUrl}`;
  const links: FaultLink[] = [];
  const startFault = async () => {
    for (const side of sides) {
      const address = { host: '127.0.0.1', port: ports[side] };
      const link = await FaultLink.start(foreign.endpoints[0], { address });

      links.push(link);
    }
  };
  const endFault = async () => {
    for (const link of links.splice(0)) await link[Symbol.asyncDispose]();
  };
  onTestFinished(endFault);
  await startFault();

  const run = ({ command, service }: Row) => {
    const args = command
      .replace('PEERS', peers)
      .replace('DIR', dir)
      .replace('STANDBY', standbyId)
      .split(' ');
    const own =
      args[0] === 'init'
        ? []
        : [...syncer.peerFlags, '--join', `--http-listen=${syncer.httpListen}`];
    const options = service === 'new' ? [...clusters, ...own] : [];
    return execute([...args, ...options, `--data-dir=${syncer.dataDir}`]);
  };
  const expectRefusal = async (row: Row) => {
    const before = await describe(source);
    expect((await run(row)).output, row.command).toContain('belong to different clusters');
    expect(await describe(source), row.command).toBe(before);
  };
  const expectOutcome = async (row: Row) => {
    if (/^(switchover|failback)/.test(row.command))
      await until(
        async () => !!(await expectCode({ command: row.command.replace('--yes', '--dry-run') })),
        'a dry run that passes',
      );
    await expectCode(row);
  };
  const expectCode = async (row: Row) => {
    const { code, output } = await run(row);
    const context = `${row.command}\n${output}\n${syncer.output.slice(-3_000)}`;
    expect(code, context).toBe(0);
    return output;
  };
  const expectGateway = async (isRefused: boolean) => {
    await using gateway = await GatewayProcess.start(clusters);
    if (isRefused) await gateway.untilStatusHas('list only one cluster');
    await gateway.untilServing(isRefused ? undefined : 'source');
    if (!isRefused) expect(await gateway.reaches(source)).toBe(true);
  };

  for (const row of ROWS) {
    if ((row.mode ?? mode) !== mode) continue;
    await bring(syncer, row.service);
    if (row.overwrites) await standby.etcdctl(['put', 'kept', 'standby']);
    const isRefused = sides.some(side => row.refusesMixed?.includes(side));
    if (row.command === 'gateway') await expectGateway(isRefused);
    else if (isRefused) await expectRefusal(row);
    else if (row.command !== 'run') await expectOutcome(row);
    if (row.command === 'run') {
      // The foreign cluster takes the address only after the first start.
      if (isRefused) await endFault();
      for (const state of ['stopped', 'replicating'] as const) await bring(syncer, state);
      if (isRefused) await startFault();
      for (const cluster of [source, standby])
        await expect.poll(() => cluster.etcdctl(['get', 'kept'])).toBe('kept\nsource\n');
    }
    expect(await describe(foreign), row.command).toBe(untouched);
  }
  expect(await standby.etcdctl(['get', 'undone'])).toBe('');
  expect(await standby.etcdctl(['member', 'list'])).not.toContain(peerUrl);
}

async function bring(syncer: Syncer, state: Row['service'] = 'replicating'): Promise<void> {
  if (state === 'new' || state === 'stopped') return void (await syncer.kill('SIGTERM'));
  if (!syncer.isRunning) syncer.start();
  if (state === 'replicating') await syncer.caughtUp();
  else await syncer.until(({ phase }) => phase !== 'starting');
}

async function execute(args: readonly string[]) {
  await using program = new Program(args);
  return { code: await program.exited(), output: program.stdout + program.stderr };
}

async function describe(cluster: EtcdCluster): Promise<string> {
  return `${(await headerOf(cluster)).revision} ${await cluster.etcdctl(['member', 'list'])}`;
}
