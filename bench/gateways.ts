import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MAIN } from '../test/kit/main-file.ts';
import { freePort } from '../test/kit/ports.ts';
import { PipelinedCalls } from './pipelined-calls.ts';
import { runTool } from './processes.ts';
import { RawClient } from './raw-client.ts';
import type { ScenarioOptions } from './types.ts';
import { until } from './until.ts';

export interface Endpoints {
  readonly source: readonly string[];
  readonly destination: readonly string[];
}

export interface GatewayKind {
  readonly name: string;
  readonly isSyncer: boolean;
  /** The command line, without --listen-addr. */
  readonly command: (options: ScenarioOptions, endpoints: Endpoints, dataDir: string) => string[];
}

export interface RunningGateway extends AsyncDisposable {
  readonly pid: number;
  readonly url: string;
}

export const SYNCER_GATEWAY: GatewayKind = {
  name: 'etcd-syncer',
  isSyncer: true,
  command: ({ build }, { source, destination }, dataDir) => [
    ...(build.launcher ?? []),
    build.node ?? process.execPath,
    build.main ?? MAIN,
    'gateway',
    `--source-endpoints=${source.join()}`,
    `--dest-endpoints=${destination.join()}`,
    `--data-dir=${dataDir}`,
  ],
};

export const ETCD_GATEWAY: GatewayKind = {
  name: 'etcd gateway',
  isSyncer: false,
  command: (options, { source }) => [
    options.source.etcd,
    'gateway',
    'start',
    `--endpoints=${source.join()}`,
  ],
};

/** Resolves once a read through the gateway has succeeded. */
export async function startGateway(
  options: ScenarioOptions,
  kind: GatewayKind,
  endpoints: Endpoints,
): Promise<RunningGateway> {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-gateway-'));
  const address = `127.0.0.1:${await freePort()}`;
  const [program = '', ...args] = kind.command(options, endpoints, dataDir);
  // The CPU profile is only written on a graceful exit.
  const running = await runTool(program, [...args, `--listen-addr=${address}`], 'SIGTERM');
  const url = `http://${address}`;
  await until(() => servesNewConnection(url));
  return {
    pid: running.pid,
    url,
    async [Symbol.asyncDispose]() {
      await running[Symbol.asyncDispose]();
      rmSync(dataDir, { recursive: true });
    },
  };
}

export async function servesNewConnection(url: string): Promise<boolean> {
  using client = new RawClient(url, PipelinedCalls);
  return (await client.revision()) > 0;
}
