import { isIP } from 'node:net';
import { type Command, Option } from 'commander';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import { resolver } from '../../base/net/lookup.ts';
import { reach, type TcpAddress, tcpAddressOf, tryConnect } from '../../base/net/reach.ts';
import { printable } from '../../base/util/printable.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { PairAccess } from '../../clusters/primary/pair-access.ts';
import { readCluster } from '../../clusters/primary/read.ts';
import { decideRoles } from '../../clusters/primary/roles.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { hasWriteFence } from '../../etcd/client/write-fence.ts';
import { findRoleObjection } from '../../old-source/write-fence/decide.ts';
import { stopWrites } from '../../old-source/write-fence/stop-writes.ts';
import { LIFT_WRITE_FENCE } from '../../status/old-source-status.ts';
import { modeOf } from '../modes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { isKitFile } from '../options/kit-file.ts';
import { readService } from '../service/running-service.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import {
  commandContext,
  interruptSignal,
  preferPlainLog,
  printNote,
} from '../terminal/command-io.ts';
import { printGeneral } from '../terminal/print.ts';
import { assessReach, asWrongCluster, canTakeOver, type FenceReach } from './assess-reach.ts';
import { chooseFenced, fenceRules, PROBE_ERRORS, PROBE_PORT, TABLE } from './rules.ts';

const STOP_WRITES_MS = 60_000;
const EXIT_NOT_FENCED = 3;
const READ_MS = 3_000;

const EXAMPLES = `
Examples:
  etcd-syncer fence >fence.nft                  # on the host where you will run \`promote\`
  ssh HOST nft --file - <fence.nft              # for each application's host
  ssh HOST etcd-syncer fence --test --config=/etc/etcd-syncer/gateway.yaml

The rules block the cluster that a failover leaves: the primary before the promotion, and the old primary
after it. The command refuses unless the other cluster responds. It works with an emergency kit too.
\`nft delete table ${TABLE}\` removes the fence, and so does a reboot.

--test passes only if these rules, on this host or on a router, are what refuses each endpoint.

--stop-writes needs both clusters. \`failback\` and \`promote --undo\` allow the writes again.

Exit code 0: the rules were printed, the writes are stopped, or the test has passed; 3: otherwise.`;

export function fenceCommand(parent: Command): void {
  const command = addOptions(parent.command('fence'), 'run')
    .option('--test', "instead, check on an application's host that one cluster is fenced")
    .addOption(
      new Option(
        '--stop-writes',
        'instead, after a promotion, make the old primary itself reject writes',
      ).conflicts('test'),
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: Flags) => {
    preferPlainLog(options);
    const config = configOf(options);
    const context = commandContext(config);
    if (options.stopWrites === true) return await stopOldPrimary(context, options);
    return await (options.test === true ? test : printRules)(context, options);
  });
}

async function printRules(context: Context, options: Flags): Promise<Reported> {
  const { config } = context;
  const [pair, service] = await Promise.all([
    modeOf(config).readPair(context, interruptSignal('the command was interrupted')),
    // It still knows the members of a cluster that is down.
    isKitFile(options.config) ? undefined : readService(options),
  ]);
  const fenced = chooseFenced(pair);
  const urlsOf = (side: Side): string[] => {
    const endpoints = endpointsOf(config, side);
    const remembered = SIDES.flatMap(role => service?.member_lists?.[role] ?? [])
      .filter(list => list.endpoints.some(url => endpoints.includes(url)))
      .flatMap(({ members }) => members.flatMap(({ url }) => url ?? []));
    return [...new Set([...endpoints, ...pair[side].memberUrls.flat(), ...remembered])];
  };
  const [blocked, kept] = [urlsOf(fenced), urlsOf(otherSide(fenced))];
  const rules = fenceRules(await resolveAll(blocked, context), await resolveAll(kept, context));
  printNote(`the rules block ${blocked.join(', ')}, and leave ${kept.join(', ')} open`);
  return printChange(options, { changed: false, rules }, () => void process.stdout.write(rules));
}

async function test(context: Context, flags: Flags): Promise<Reported> {
  const { config } = context;
  const [source, destination] = [endpointsOf(config, 'source'), endpointsOf(config, 'destination')];
  const probe = async (own: readonly string[], others: readonly string[]) => {
    const endpoints = own.filter(endpoint => !others.includes(endpoint));
    if (endpoints.length === 0)
      throw new SyncerError('CONFIG_INVALID', "--test needs both clusters' client endpoints");
    return await probeEndpoints(endpoints);
  };
  const found = await Promise.all([probe(source, destination), probe(destination, source)]);
  const reached = assessReach({ source: found[0], destination: found[1] });
  const { fenced } = reached;
  const isWrong = fenced !== undefined && (await isLeftPrimary(context, otherSide(fenced)));
  const { problem, text } = isWrong ? asWrongCluster(reached) : reached;
  if (problem !== undefined) process.exitCode = EXIT_NOT_FENCED;
  const result = { changed: false, passed: problem === undefined, text };
  return printChange(
    flags,
    result,
    () => void printGeneral(process.stdout, text.split('\n').map(printable)),
  );
}

/** An application's host need not have a login, so a cluster that cannot be read passes. */
async function isLeftPrimary(context: Context, side: Side): Promise<boolean> {
  using access = new PairAccess(context);
  if (side === 'source' && !access.hasSource) return false;
  const signal = interruptSignal('the command was interrupted');
  const read = (client: EtcdClient) => readCluster(client, context.config.checkpointPrefix);
  try {
    return !canTakeOver(side, await access.use(side, read, signal, READ_MS));
  } catch (error) {
    signal.throwIfAborted();
    printNote(`the role of the reachable cluster was not checked: ${errorText(error)}`);
    return false;
  }
}

function endpointsOf(config: Config, side: Side): readonly string[] {
  if (side === 'destination') return config.destEndpoints;
  return config.source === 'zookeeper' ? config.sourceClientEndpoints : config.sourceEndpoints;
}

/** The lost site may have had the name servers, which must not prevent a fence for the other addresses. */
async function resolveAll(urls: readonly string[], { logger }: Context): Promise<TcpAddress[]> {
  const resolve = async (url: string): Promise<TcpAddress[]> => {
    try {
      return await addressesOf(url);
    } catch (error) {
      logger.warn({ reason: errorText(error) }, `the rules leave out ${url}, which has no address`);
      return [];
    }
  };
  return (await Promise.all(urls.map(resolve))).flat();
}

/* Finds out what a fence does to this host's connections. It needs no privileges, and the rules may be on a router. */

/** An endpoint has the first of these results that any of its addresses has. */
const WORST_FIRST: readonly FenceReach[] = ['open', 'silent', 'refused', 'fenced'];

/** Never rejects. An endpoint whose name cannot be resolved is silent. */
async function probeEndpoints(urls: readonly string[]): Promise<Map<string, FenceReach>> {
  // All probes have one source port, so two at once to the same address would collide.
  const probes = new Map<string, Promise<FenceReach>>();
  const probeOnce = (address: TcpAddress): Promise<FenceReach> =>
    probes.getOrInsertComputed(`${address.host} ${address.port}`, () => probe(address));
  const entry = async (url: string): Promise<[string, FenceReach]> => {
    const addresses = await addressesOf(url).catch(() => []);
    const results = await Promise.all(addresses.map(probeOnce));
    return [url, WORST_FIRST.find(result => results.includes(result)) ?? 'silent'];
  };
  return new Map(await Promise.all(urls.map(entry)));
}

/** Returns the numeric addresses of a URL. Throws if its name cannot be resolved. */
async function addressesOf(url: string): Promise<TcpAddress[]> {
  const { host, port } = tcpAddressOf(url);
  const hosts = isIP(host) ? [host] : await resolver.resolve(host);
  return hosts.map(each => ({ host: each, port }));
}

async function probe(address: TcpAddress): Promise<FenceReach> {
  const result = await reach(address);
  if (result !== 'refused') return result;
  const outcome = await tryConnect(address, PROBE_PORT);
  return PROBE_ERRORS.includes(outcome) ? 'fenced' : 'refused';
}

/** `fence --stop-writes`: the operator's word replaces the evidence that the old primary is not in use. */
async function stopOldPrimary(context: Context, flags: Flags): Promise<Reported> {
  const { config } = context;
  if (config.source === 'zookeeper' || !keyFilterOf(config).isIdentity)
    throw refusal('this pair does not cover a whole etcd cluster');
  const signal = interruptSignal('the command was interrupted: see `etcd-syncer status`');
  const roles = decideRoles(await modeOf(config).readPair(context, signal));
  if (roles.kind === 'unknown') throw refusal(roles.reason);
  if (roles.kind === 'paired') throw refusal('the standby has not been promoted');
  using access = await modeOf(config).openPair(context);
  const { checkpointPrefix } = config;
  const stop = (old: EtcdClient, promoted: EtcdClient): Promise<string | undefined> =>
    stopWrites({ old, promoted, checkpointPrefix, findObjection: findRoleObjection });
  const oldSide = otherSide(roles.primary);
  const changed = !(await access.use(oldSide, hasWriteFence, signal, STOP_WRITES_MS));
  const objection = !changed
    ? undefined
    : await access.use(
        oldSide,
        old => access.use(roles.primary, promoted => stop(old, promoted), signal, STOP_WRITES_MS),
        signal,
        STOP_WRITES_MS,
      );
  if (objection !== undefined) throw refusal(objection);
  const cluster_id = roles.record.standby.toString(16);
  const text = `${changed ? 'Stopped' : 'etcd-syncer has already stopped'} the writes of the old primary, cluster ${cluster_id}. To allow them again, run ${LIFT_WRITE_FENCE}.\n`;
  return printChange(flags, { changed, cluster_id }, () =>
    completeEtcdctl(text, config, roles.primary === 'source'),
  );
}

function refusal(reason: string): SyncerError {
  return new SyncerError(
    'PROMOTE_FENCE_FAILED',
    `the old primary's writes were not stopped: ${reason}`,
  );
}
