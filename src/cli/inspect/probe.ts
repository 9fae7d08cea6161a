import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { Percentiles } from '../../base/util/percentiles.ts';
import { type ProbeReport, runProbe } from '../../check/probe.ts';
import { ProbedEtcd, type ProbedSource } from '../../check/probed-source.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { requireClientPorts } from '../../config/required.ts';
import { parseDuration } from '../../config/values.ts';
import { commandIn, modeOf } from '../modes.ts';
import { addOptions, type Flags } from '../options/command-options.ts';
import { loadKeyConfig } from '../options/load-config.ts';
import { commandContext, printResult } from '../terminal/command-io.ts';

const PROBE_PREFIX = '__etcd_syncer_probe__/';
/**
 * Name prefix of the probe's ZooKeeper node. It has no slash, because in ZooKeeper every path
 * segment is a node.
 */
const PROBE_NODE = '__etcd_syncer_probe__-';
const EXIT_MISSING = 1;

const EXAMPLES = `
Examples:
  etcd-syncer probe --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379
  etcd-syncer probe --config=/etc/etcd-syncer/config.yaml --count=1000 --interval=10ms --json
  etcd-syncer probe --config=/etc/etcd-syncer/config.yaml --duration=10m --interval=1s
  etcd-syncer probe --source=zookeeper --source-client-endpoints=zk1:2181 --prefix=/dubbo --dest-endpoints=10.1.0.1:2379

Writes small keys under ${PROBE_PREFIX} (inside the first --prefix, if there is one) and deletes them
afterwards. If the probe is killed, they expire with its lease or session. Use the same key filter as \`run\`,
ideally by passing the same configuration file. Ctrl-C or SIGTERM ends the probe early.

Exit code 0: all keys arrived; 1: some keys did not arrive in time; 3: the probe could not run.`;

interface ProbeFlags extends Flags {
  readonly count?: number;
  readonly interval: number;
  readonly duration?: number;
  readonly wait: number;
  readonly probePrefix?: string;
}

export function probeCommand(parent: Command): void {
  addOptions(parent.command('probe'), 'probe')
    .option(
      '--count <n>',
      'number of keys to write (default: 100, or unlimited with --duration)',
      parseCount,
    )
    .addOption(
      new Option('--interval <duration>', 'time between keys')
        .argParser(parseMs)
        .default(100, '100ms'),
    )
    .option('--duration <duration>', 'keep writing for this long', parseMs)
    .addOption(
      new Option('--wait <duration>', 'how long to wait for the last keys to arrive')
        .argParser(parseMs)
        .default(30_000, '30s'),
    )
    .option('--probe-prefix <prefix>', 'write the keys under this prefix at the primary')
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: ProbeFlags) => {
      const config = await loadKeyConfig(options);
      const report = await probe(config, options);
      printResult(options, probeJson(report), () => probeText(report));
      if (report.visible < report.sent) process.exitCode = EXIT_MISSING;
    });
}

async function probe(config: Config, flags: ProbeFlags): Promise<ProbeReport> {
  requireClientPorts(config);
  const context = commandContext(config);
  const stopped = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      // A second signal skips the clean-up. The remaining keys expire with their lease.
      if (stopped.signal.aborted) process.exit(3);
      stopped.abort();
    });
  }
  using destination = await modeOf(config).openStandby(context);
  if (await modeOf(config).isRehearsing(config, destination.client)) {
    const text =
      'a rehearsal has paused replication, so no key would arrive: `etcd-syncer rehearse --end` ends it';
    throw new SyncerError('PROMOTE_UNDER_WAY', text);
  }
  const prefix = prefixOf(config, flags);
  using source = await openProbedSource(context, prefix);
  const defaultCount = flags.duration === undefined ? 100 : Number.MAX_SAFE_INTEGER;
  return await runProbe({
    source: source.probed,
    destination: destination.client,
    filter: keyFilterOf(config),
    prefix,
    count: flags.count ?? defaultCount,
    intervalMs: flags.interval,
    durationMs: flags.duration,
    waitMs: flags.wait,
    signal: stopped.signal,
  });
}

/** Connects to the source, where the probe writes its keys. */
async function openProbedSource(
  context: Context,
  ownPrefix: ByteString,
): Promise<{ readonly probed: ProbedSource } & Disposable> {
  const { config, logger } = context;
  if (config.source === 'zookeeper')
    return await commandIn(config, '--source=zookeeper').openProbed(config, logger);
  const cluster = sourceCluster(context);
  const client = await cluster.connect({ clusterId: await cluster.storedId(), ownPrefix });
  return {
    probed: new ProbedEtcd(client),
    [Symbol.dispose]: () => client.close(),
  };
}

function prefixOf({ source, prefix: [first = ''] }: Config, flags: ProbeFlags): ByteString {
  const defaultPrefix =
    source === 'zookeeper' ? `${first.replace(/\/$/, '')}/${PROBE_NODE}` : first + PROBE_PREFIX;
  return utf8ToByteString(flags.probePrefix ?? defaultPrefix);
}

function probeText(report: ProbeReport): string {
  const { sent, visible, lag, write, isClean } = report;
  const lines = [
    `sent ${sent}, visible ${visible}, not yet visible ${sent - visible}`,
    `latency until visible at the standby  ${percentilesText(lag)}`,
    `of which the write to the primary     ${percentilesText(write)}`,
    ...(isClean
      ? []
      : ['some probe keys are still at the standby; they will expire with their lease']),
  ];
  return `${lines.join('\n')}\n`;
}

function percentilesText(percentiles: Percentiles | undefined): string {
  if (percentiles === undefined) return 'no samples';
  const ms = (value: number) => `${value.toFixed(1)} ms`;
  return `p50 ${ms(percentiles.p50)}, p99 ${ms(percentiles.p99)}, max ${ms(percentiles.max)}`;
}

function probeJson(report: ProbeReport) {
  const { sent, visible, lag, write, isClean } = report;
  const seconds = (percentiles: Percentiles | undefined) =>
    percentiles &&
    Object.fromEntries(Object.entries(percentiles).map(([name, ms]) => [name, ms / 1_000]));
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
