import { targetsOf } from '../edge/forwarder.ts';
import { type Action, powerOff, powerOn, rehearsal } from '../world/actions.ts';
import { feature, MODES } from './feature.ts';
import { failOver, must, startAll, stopPrimary, untilReplicating, wait } from './steps.ts';

/* Gateways. */

/** Takes the cluster to which the gateway at each site must lead. */
const gatewaysLeadTo =
  (...expected: string[]): Action =>
  async ({ world }) => {
    await world.sleep(15_000);
    // A member's name begins with its cluster's.
    const found = world.gateways.map(
      ({ running }) => (running && targetsOf(running)[0]?.host[0]) ?? '',
    );
    if (found.join() !== expected.join())
      throw new Error(`the gateways lead to ${found}, not ${expected}`);
  };
const cutSites =
  (seconds: number): Action =>
  async ({ world }) =>
    world.network.partition(
      world.siteOf(world.primary),
      world.siteOf(world.standby),
      1_000 * seconds,
    );
const restartGateways: Action = ({ world }) =>
  Promise.all(world.gateways.map(each => each.restart()));

feature(
  'gateways',
  'gateways follow the primary through a rehearsal and a cut line',
  MODES,
  [
    rehearsal,
    gatewaysLeadTo('a', 'a'),
    stopPrimary,
    gatewaysLeadTo('', ''),
    startAll,
    must('rehearse', '--end'),
    powerOff,
    restartGateways,
    gatewaysLeadTo('a', 'a'),
    powerOn,
    untilReplicating,
    cutSites(90),
    gatewaysLeadTo('a', ''),
    failOver,
    gatewaysLeadTo('a', 'b'),
    wait(60),
    gatewaysLeadTo('b', 'b'),
    cutSites(30),
    restartGateways,
    gatewaysLeadTo('', 'b'),
  ],
  { hasGateways: true },
);
