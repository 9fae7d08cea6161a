import { isIP } from 'node:net';
import type { Command } from 'commander';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { resolver } from '../../base/net/lookup.ts';
import { type Reach, reach, type TcpAddress, tcpAddressOf } from '../../base/net/reach.ts';
import { printable } from '../../base/util/printable.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { decideRoles } from '../../clusters/primary/roles.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { modeOf } from '../modes.ts';
import { addOptions, configOf } from '../options/command-options.ts';
import {
  interruptSignal,
  preferPlainLog,
  printNote,
  stderrLogger,
} from '../terminal/command-io.ts';
import { assessReach } from './assess-reach.ts';
import { chooseFenced, fenceRules, TABLE } from './rules.ts';

const EXIT_NOT_FENCED = 3;

const EXAMPLES = `
Examples:
  etcd-syncer fence >fence.nft                  # on the host where you will run \`promote\`
  ssh HOST nft --file - <fence.nft              # for each application's host
  ssh HOST etcd-syncer fence --test --config=/etc/etcd-syncer/gateway.yaml

The rules block the cluster that a failover leaves: the primary before the promotion, and the old primary
after it. The command refuses unless the other cluster responds. It works with an emergency kit too.
\`nft delete table ${TABLE}\` removes the fence, and so does a reboot.

Exit code 0: the rules were printed, or the test has passed; 3: otherwise.`;

export function fenceCommand(parent: Command): void {
  addOptions(parent.command('fence'), 'run')
    .description(
      'print nftables rules that keep clients away from the cluster that a failover leaves',
    )
    .option('--test', "instead, check on an application's host that one cluster is fenced")
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      preferPlainLog({});
      const config = configOf(options);
      await (options.test === true ? test(config) : print(contextOf(config, stderrLogger(config))));
    });
}

async function print(context: Context): Promise<void> {
  const { config } = context;
  const pair = await modeOf(config).readPair(
    context,
    interruptSignal('the command was interrupted'),
  );
  const fenced = chooseFenced(decideRoles(pair));
  const urlsOf = (side: Side): string[] => [
    ...new Set([...endpointsOf(config, side), ...pair[side].clientUrls]),
  ];
  const [blocked, kept] = [urlsOf(fenced), urlsOf(otherSide(fenced))];
  const rules = fenceRules(await resolveAll(blocked, context), await resolveAll(kept, context));
  process.stdout.write(rules);
  printNote(`the rules block ${blocked.join(', ')}, and leave ${kept.join(', ')} open`);
}

async function test(config: Config): Promise<void> {
  const [source, destination] = [endpointsOf(config, 'source'), endpointsOf(config, 'destination')];
  const probe = async (own: readonly string[], others: readonly string[]) => {
    const endpoints = own.filter(endpoint => !others.includes(endpoint));
    if (endpoints.length === 0)
      throw new SyncerError('CONFIG_INVALID', "--test needs both clusters' client endpoints");
    const entry = async (url: string): Promise<[string, Reach]> => [
      url,
      await reach(tcpAddressOf(url)),
    ];
    return new Map(await Promise.all(endpoints.map(entry)));
  };
  const found = await Promise.all([probe(source, destination), probe(destination, source)]);
  const { fenced, text } = assessReach({ source: found[0], destination: found[1] });
  process.stdout.write(`${text.split('\n').map(printable).join('\n')}\n`);
  if (fenced === undefined) process.exitCode = EXIT_NOT_FENCED;
}

function endpointsOf(config: Config, side: Side): readonly string[] {
  if (side === 'destination') return config.destEndpoints;
  return config.source === 'zookeeper' ? config.sourceClientEndpoints : config.sourceEndpoints;
}

/** The lost site may have had the name servers, which must not prevent a fence for the other addresses. */
async function resolveAll(urls: readonly string[], { logger }: Context): Promise<TcpAddress[]> {
  const resolve = async (url: string): Promise<TcpAddress[]> => {
    try {
      const { host, port } = tcpAddressOf(url);
      const addresses = isIP(host) ? [host] : await resolver.resolve(host);
      return addresses.map(address => ({ host: address, port }));
    } catch (error) {
      logger.warn({ reason: errorText(error) }, `the rules leave out ${url}, which has no address`);
      return [];
    }
  };
  return (await Promise.all(urls.map(resolve))).flat();
}
