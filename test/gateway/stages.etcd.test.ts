// @module-tag nightly
// @module-tag sites

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { clusterIdAt, GatewayProcess } from '../kit/gateway.ts';
import { Program } from '../kit/program.ts';
import type { SiteName } from '../kit/sites/addresses.ts';
import { SitePair } from '../kit/sites/site-pair.ts';
import { until } from '../kit/until.ts';
import { holdConnection, restore } from './kit.ts';

/** Longer than the interval at which a gateway reads each member. */
const STEADY_MS = 6_000;
const SIDES = { a: 'source', b: 'destination', none: undefined } as const;

type Reached = SiteName | 'none';

/** Starts replication from a to b, and a gateway at each site. */
async function startSites(configuration: 'raft' | 'replica') {
  const pair = await SitePair.start({ configuration, syncerArgs: ['--after-promote'] });
  onTestFinished(() => pair[Symbol.asyncDispose]());
  await pair.replicate();
  const [a, b] = [pair.source.members[0]!, pair.destination.members[0]!];
  const idOfB = await clusterIdAt(b.clientUrl);
  const startGateway = async (site: SiteName): Promise<GatewayProcess> => {
    const endpoints = pair.argsOf().filter(arg => arg.includes('-endpoints='));
    const gateway = await GatewayProcess.startOn(await pair.sites[site].addHost(), endpoints);
    onTestFinished(() => gateway[Symbol.asyncDispose]());
    return gateway;
  };
  const gateways = [await startGateway('a'), await startGateway('b')] as const;
  const reach = ({ address }: GatewayProcess): Promise<Reached> =>
    clusterIdAt(address).then(
      id => (id === idOfB ? 'b' : 'a'),
      () => 'none',
    );
  const lastStage = new Map<GatewayProcess, { logged: number; side: string | undefined }>();

  /** The log shows a detour that is too short for a client to find. */
  async function expectRoute(gateway: GatewayProcess, expected: Reached, stage: string) {
    await gateway.untilServing(SIDES[expected]);
    await until(async () => (await reach(gateway)) === expected, `${expected}: ${stage}`);
    for (const endMs = Date.now() + STEADY_MS; Date.now() < endMs; await sleep(500))
      expect(await reach(gateway), stage).toBeOneOf([expected, 'none']);
    const last = lastStage.get(gateway);
    const served = gateway.output.slice(last?.logged).match(/(?<="to":")\w+/g) ?? [];
    lastStage.set(gateway, { logged: gateway.output.length, side: SIDES[expected] });
    // Until an operation takes effect, the gateway may lose the previous primary and find it again.
    while (expected !== 'none' && served.length > 0 && served[0] === last?.side) served.shift();
    for (const side of served) expect(side, stage).toBe(SIDES[expected]);
  }

  return {
    ...{ pair, a, b, idOfB, gateways },
    restartGateways: () => Promise.all(gateways.map(gateway => gateway.restart())),
    /** Takes the cluster that a new client must reach from each site. */
    async stage(name: string, fromA: Reached, fromB: Reached): Promise<void> {
      await Promise.all([
        expectRoute(gateways[0], fromA, `${name}, from a`),
        expectRoute(gateways[1], fromB, `${name}, from b`),
      ]);
    },
    /** Repeats a command that is refused until the pair has settled. */
    async operate(command: string, options: readonly string[] = []): Promise<void> {
      await until(async () => {
        const program = pair.command([...command.split(' '), ...options]);
        expect(await program.exited(), program.stderr).toBe(0);
        return true;
      }, command);
    },
  };
}

describe.each([
  ['mirror', 'raft'],
  ['replica', 'replica'],
] as const)('in %s mode, a gateway at each site', { timeout: 900_000 }, (mode, configuration) => {
  test('follows the primary through a rehearsal, a cut line and two failovers', async () => {
    const { pair, a, b, gateways, stage, operate, restartGateways } =
      await startSites(configuration);
    const { syncer, sites } = pair;
    await stage('replicating', 'a', 'a');
    await operate('promote --rehearsal --yes');
    await stage('rehearsing', 'a', 'a');
    await a.stop('SIGKILL');
    await stage('the source is down during the rehearsal', 'none', 'none');
    a.start();
    await operate('promote --undo --yes', pair.argsOf());
    await syncer.caughtUp();
    await syncer.kill();
    await restartGateways();
    await stage('restarted without the service', 'a', 'a');
    syncer.start();
    await pair.untilReplicated();

    const client = await holdConnection(gateways[0]);
    await sites.line.cut();
    await stage('the line is down', 'a', 'none');
    await operate('promote --accept-loss');
    await stage('promoted while the line is down', 'a', 'b');
    expect(client.isClosed).toBe(false);
    await sites.line.heal();
    await stage('the line is back, and the old primary runs', 'b', 'b');
    expect(client.isClosed).toBe(true);
    await sites.line.cut();
    await restartGateways();
    await stage('restarted while the line is down', 'none', 'b');
    await sites.line.heal();
    await operate('failback --yes', mode === 'mirror' ? pair.argsOf() : []);
    await syncer.caughtUp();
    await stage('failed back', 'b', 'b');

    await Promise.all([syncer.kill(), b.stop('SIGKILL')]);
    const standby = [`--mode=${mode}`, `--dest-endpoints=${a.advertisedClientUrl}`];
    const args = ['promote', '--accept-loss', '--standby-only', ...standby];
    await using alone = new Program(args, {}, { launcher: a.machine.launcher });
    expect(await alone.exited(), alone.stderr).toBe(0);
    await stage('promoted without the service', 'a', 'a');
    b.start();
    syncer.start();
    await syncer.until(({ phase }) => phase === 'promoted');
    for (const gateway of gateways) await gateway.until(({ verdict }) => verdict.state === 'good');
    await stage('the lost cluster and the service are back', 'a', 'a');
  });

  test('follows planned moves and a restored primary, but not a restored record', async () => {
    const { pair, idOfB, stage, operate, restartGateways } = await startSites(configuration);
    const { syncer, sites, source } = pair;
    await stage('replicating', 'a', 'a');
    await operate('promote');
    await stage('promoted by mistake', 'b', 'b');
    await operate(`promote --undo --yes --cluster-id=${idOfB}`, pair.argsOf());
    await stage('the promotion is undone', 'a', 'a');
    for (const site of mode === 'replica' ? (['b', 'a'] as const) : []) {
      await operate('switchover --yes');
      await stage(`switched over to ${site}`, site, site);
    }

    await syncer.kill('SIGTERM');
    await restore(source, 'restored');
    await stage('the primary is restored with a new ID', 'none', 'none');
    await operate(
      mode === 'mirror' ? 'resync' : `adopt --overwrite=${idOfB} --force --yes`,
      pair.argsOf(),
    );
    await pair.replicate();
    await stage('the standby follows the restored primary', 'a', 'a');

    await operate('promote');
    await stage('promoted', 'b', 'b');
    await sites.line.cut();
    await restore(source, 'restored');
    await restartGateways();
    await stage('the old primary is restored while the line is down', 'none', 'b');
    await sites.line.heal();
    await stage('the line is back', 'b', 'b');
  });
});
