import { ok } from 'node:assert/strict';
import { Program } from '../../kit/program.ts';
import { type Action, isReplica } from './action.ts';
import { killAtEachChange, killAtEachStep } from './commands.ts';
import { switchClients } from './failover.ts';
import { ROOT } from './member.ts';
import type { OperatorHost } from './network.ts';
import { untilListening } from './procedures.ts';
import type { Site } from './site.ts';
import { certificateFlags } from './tls.ts';
import type { World } from './world.ts';

/* What an operator does when a whole site is lost, and etcd-syncer with it. */

const STYLES = ['once', 'twice', 'killed'];
const STEPS = {
  replica: ['skipping', 'resetting', 'releasing'],
  mirror: ['ending', 'raising', 'giving'],
};

/** failover.md, "If etcd-syncer is lost too". An instance may return without its disk. */
export const STANDBY_ONLY: Action = {
  name: 'standby-only',
  weight: 4,
  args: [STYLES, ['kept', 'kept', 'lost']],
  from: 'replicating',
  to: 'promoted',
  isPossible: ({ isPromoted, isMidOperation, episode }) =>
    !(isPromoted || isMidOperation || episode.hasLostDisk || episode.trial),
  async run(world, { args: [style, disks] }) {
    const { primary, standby, conditions, clients } = world;
    const { launcher, identity } = await loseSite(world, primary, standby);
    const target = world.isManual
      ? `--standby-peers=${standby.any.server.advertisedPeerUrl}`
      : `--dest-endpoints=${standby.clientUrls}`;
    const login = { ETCD_SYNCER_DEST_USER: ROOT.name, ETCD_SYNCER_DEST_PASSWORD: ROOT.password };
    const args = [
      'promote',
      '--accept-loss',
      '--standby-only',
      '--json',
      `--mode=${conditions.mode}`,
      target,
      ...world.prefixOptions(primary),
      ...certificateFlags(identity, world.isManual ? [] : ['dest']),
      ...certificateFlags(identity, world.isReplica ? ['peer'] : []),
    ];
    const start = (): Program => new Program(args, conditions.auth ? login : {}, { launcher });
    if (style === 'killed') await killAtEachStep(start, STEPS[conditions.mode]);
    const { code, stdout, stderr } = await bestOf(start, style);
    ok(code === 0, `promote --standby-only failed: ${stdout} ${stderr.slice(-400)}`);
    if (disks === 'lost') {
      // Under --ha, the other instance keeps its disk, and tells this one the direction.
      const [instance, other] = world.instances.toReversed();
      ok(instance);
      if (other === undefined) world.resetDirection();
      clients.ledger.lost.clear();
      await instance.loseDisk();
      world.configure(instance);
    }
    clients.ledger.failOver(JSON.parse(stdout).revision);
    await switchClients(world);
  },
};

/** troubleshooting.md, "Release the primary". It has to refuse if the claim is committed. */
export const RELEASE: Action = {
  name: 'release',
  weight: 0,
  args: [STYLES],
  appliesTo: isReplica,
  isPossible: world => world.isMidOperation && !world.isPromoted,
  async run(world, { args: [style] }) {
    const { primary, standby, instances } = world;
    const { launcher, identity } = await loseSite(world, standby, primary);
    const { server } = primary.any;
    const args = [
      'release',
      '--yes',
      `--source-peers=${server.advertisedPeerUrl}`,
      ...certificateFlags(identity, ['peer']),
    ];
    const start = (): Program => new Program(args, {}, { launcher });
    if (style === 'killed') await killAtEachChange(start, primary.any);
    const { code, stderr } = await bestOf(start, style);
    world.log(`  release: ${code === 0 ? 'done' : 'refused'}`);
    if (code === 0) {
      await world.eventually('the primary to be writable', () => world.clients.write(primary.any));
      return;
    }
    const hasClaimed = instances.some(({ syncer: { output } }) =>
      output.includes('"step":"claiming"', output.lastIndexOf('"step":"adopting"')),
    );
    ok(hasClaimed && stderr.includes('RELEASE_REFUSED'), `release failed: ${stderr.slice(-400)}`);
  },
};

/** The operator then works at the other site, and starts a majority of its members. */
async function loseSite(world: World, lost: Site, left: Site): Promise<OperatorHost> {
  const { episode, instances, network } = world;
  episode.hasFaults = true;
  episode.instanceLosses += instances.length;
  await Promise.all([...instances.map(instance => instance.kill()), lost.kill()]);
  await network.restore(left.name);
  await network.partition();
  if (!left.hasQuorum) left.start();
  await untilListening(world, left);
  return await network.addOperatorHost(left.name);
}

/** Of two commands that run at once, one has to succeed. */
async function bestOf(start: () => Program, style: string | undefined) {
  const first = start();
  const second = style === 'twice' ? start() : first;
  await second.exited();
  const best = (await first.exited()) === 0 ? first : second;
  return { code: await best.exited(), stdout: best.stdout, stderr: best.stderr };
}
