import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Logger } from '../base/logger.ts';
import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { contextOf } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { Config } from '../config/options.ts';
import { requireClientPorts } from '../config/required.ts';
import { openSourceClient } from '../config/source-client.ts';
import { parseDuration } from '../config/values.ts';
import type { Percentiles } from '../mirror/check/percentiles.ts';
import { type ProbeReport, runProbe } from '../mirror/check/probe.ts';
import { ProbedEtcd, type ProbedSource } from '../mirror/check/probed-source.ts';
import { openEnsembleAccess } from '../sources/zookeeper/check/ensemble-access.ts';
import { ProbedEnsemble } from '../sources/zookeeper/check/probed-ensemble.ts';
import { answer, sideLogger } from './answering.ts';
import { addOptions } from './command-options.ts';
import { openDestination } from './destination.ts';
import { loadKeyConfig } from './load-config.ts';

const OWN_PREFIX = '__etcd_syncer_probe__/';
/** Name of the probe's node in ZooKeeper: it has no slash, since each part of a path is a node there. */
const OWN_NODE = '__etcd_syncer_probe__-';
const EXIT_MISSING = 1;

const EXAMPLES = `
Examples:
  etcd-syncer probe --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379
  etcd-syncer probe --config=/etc/etcd-syncer/config.yaml --count=1000 --interval=10ms --json
  etcd-syncer probe --config=/etc/etcd-syncer/config.yaml --duration=10m --interval=1s
  etcd-syncer probe --source=zookeeper --source-client-endpoints=zk1:2181 --prefix=/dubbo --dest-endpoints=10.1.0.1:2379

It writes small keys under ${OWN_PREFIX}, in the first --prefix when there is one, and removes them; a lease or
session does when the probe is killed. Give it the filter of \`run\`, best by the same file. A signal ends it early. Exit code 0: all
keys arrived; 1: some did not in time; 3: it could not be done.`;

interface ProbeFlags {
  readonly count?: number;
  readonly interval: number;
  readonly duration?: number;
  readonly wait: number;
  readonly probePrefix?: string;
  readonly json?: boolean;
}

export function probeCommand(parent: Command): void {
  addOptions(parent.command('probe'), 'probe')
    .description('write keys at the source and time their arrival at the destination')
    .option(
      '--count <n>',
      'keys to send (default: 100, or as many as --duration takes)',
      parseCount,
    )
    .addOption(
      new Option('--interval <duration>', 'between two keys')
        .argParser(parseMs)
        .default(100, '100ms'),
    )
    .option('--duration <duration>', 'send for that long', parseMs)
    .addOption(
      new Option('--wait <duration>', 'how long the last keys may take to arrive')
        .argParser(parseMs)
        .default(30_000, '30s'),
    )
    .option('--probe-prefix <prefix>', 'write under this prefix of the source')
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & ProbeFlags) => {
      const report = await probe(await loadKeyConfig(options), options);
      answer(options, jsonOf(report), () => textOf(report));
      if (report.visible < report.sent) process.exitCode = EXIT_MISSING;
    });
}

async function probe(config: Config, flags: ProbeFlags): Promise<ProbeReport> {
  requireClientPorts(config);
  const logger = sideLogger(config);
  const stopped = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      // The lease removes what is left.
      if (stopped.signal.aborted) process.exit(3);
      stopped.abort();
    });
  }
  using destination = await openDestination(contextOf(config, logger));
  using source = await openProbed(config, logger);
  const unlimited = flags.duration === undefined ? 100 : Number.MAX_SAFE_INTEGER;
  return await runProbe({
    source: source.probed,
    destination: destination.client,
    destEndpoints: destination.client.endpoints,
    filter: keyFilterOf(config),
    prefix: prefixOf(config, flags),
    count: flags.count ?? unlimited,
    intervalMs: flags.interval,
    durationMs: flags.duration,
    waitMs: flags.wait,
    signal: stopped.signal,
  });
}

/** The side that the probe writes to. */
async function openProbed(
  config: Config,
  logger: Logger,
): Promise<{ readonly probed: ProbedSource } & Disposable> {
  if (config.source === 'zookeeper') {
    // A probe that is ended still takes its nodes away.
    const access = await openEnsembleAccess(config, logger, new AbortController().signal);
    return {
      probed: new ProbedEnsemble(access.connect),
      [Symbol.dispose]: () => access[Symbol.dispose](),
    };
  }
  const client = await openSourceClient(contextOf(config, logger));
  return {
    probed: new ProbedEtcd(client, config.sourceEndpoints),
    [Symbol.dispose]: () => client.close(),
  };
}

function prefixOf({ source, prefix: [first = ''] }: Config, flags: ProbeFlags): ByteString {
  const own =
    source === 'zookeeper' ? `${first.replace(/\/$/, '')}/${OWN_NODE}` : first + OWN_PREFIX;
  return utf8ToByteString(flags.probePrefix ?? own);
}

function textOf(report: ProbeReport): string {
  const { sent, visible, lag, write, isClean } = report;
  const lines = [
    `sent ${sent}, visible ${visible}, not yet visible ${sent - visible}`,
    `from sending to visible at the destination  ${percentilesText(lag)}`,
    `of that, until the source has answered      ${percentilesText(write)}`,
    ...(isClean ? [] : ['keys are still at the destination: they go with their lease']),
  ];
  return `${lines.join('\n')}\n`;
}

function percentilesText(found: Percentiles | undefined): string {
  if (found === undefined) return 'nothing to measure';
  const ms = (value: number) => `${value.toFixed(1)} ms`;
  return `p50 ${ms(found.p50)}, p99 ${ms(found.p99)}, max ${ms(found.max)}`;
}

function jsonOf(report: ProbeReport) {
  const { sent, visible, lag, write, isClean } = report;
  const seconds = (found: Percentiles | undefined) =>
    found && Object.fromEntries(Object.entries(found).map(([name, ms]) => [name, ms / 1_000]));
  return {
    sent,
    visible,
    not_visible: sent - visible,
    lag_seconds: seconds(lag),
    write_seconds: seconds(write),
    clean: isClean,
  };
}

function parseMs(text: string): number {
  const seconds = parseDuration(text);
  if (seconds === undefined)
    throw new InvalidArgumentError('must be a duration such as 10ms or 5m.');
  return seconds * 1_000;
}

function parseCount(text: string): number {
  const count = Number(text);
  if (!/^\d+$/.test(text) || count < 1 || !Number.isSafeInteger(count)) {
    throw new InvalidArgumentError('must be a whole number, 1 or more.');
  }
  return count;
}
