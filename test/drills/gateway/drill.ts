// Compares the gateway with a direct connection and with HAProxy. See docs/internals/testing.md.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { prefixed, type Results } from '../control-plane/checks.ts';
import type { Drill } from '../findings.ts';
import { Deployment, WAYS, type Way } from './deployment.ts';
import { type DrillEvent, EVENTS, RELEASED_PROGRAM, upgrade } from './events.ts';
import {
  KINDS,
  lateOverwrites,
  longestStallMs,
  type Observation,
  ofType,
  type Period,
  progressOf,
} from './observations.ts';
import { buildClients, missingTools, type Observer } from './programs.ts';

/** How much longer a client may stall behind the gateway than directly. */
const TOLERANCE_MS = 3_000;
/** Every client writes at least twice in this time. */
const SETTLE_MS = 2_500;
const RECOVERY_MS = 45_000;
const POLL_MS = 500;
const LOG_TAIL_CHARACTERS = 6_000;

type ByWay<T> = Readonly<Record<Way, T>>;

export const gateway: Drill = {
  name: 'gateway',
  about:
    'the same clients directly, behind HAProxy and behind the gateway, through everyday faults',
  missingTools,
  async run(options, findings) {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-drill-'));
    try {
      const clientsProgram = await buildClients(dir);
      for (const security of ['plain', 'secure'] as const) {
        await using resources = new AsyncDisposableStack();
        let deployment: Deployment | undefined;
        for (const event of EVENTS[security])
          await findings.part(event.name, async () => {
            const results = prefixed(findings, event.name);
            if (event === upgrade && RELEASED_PROGRAM === '')
              return console.log(`not run: the event ${event.name}, which needs RELEASED_PROGRAM`);
            try {
              deployment ??= await Deployment.start(
                resources,
                security,
                options.source,
                clientsProgram,
              );
              await observe(deployment, event, results);
            } catch (error) {
              // The fault may still be in place, so the next event gets a new deployment.
              deployment = undefined;
              await resources[Symbol.asyncDispose]();
              throw error;
            }
          });
      }
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
};

async function observe(deployment: Deployment, event: DrillEvent, results: Results): Promise<void> {
  await event.prepare?.(deployment);
  await using resources = new AsyncDisposableStack();
  const capture = resources.use(deployment.startCapture());
  await capture.ready();
  const clients = byWay(way => resources.use(deployment.startClients(way)));
  for (const way of WAYS) await clients[way].ready();
  await sleep(SETTLE_MS);

  const fromMs = Date.now();
  await event.run(deployment);
  await sleep(SETTLE_MS);
  const stuck = await waitForProgress(clients);
  const period = { fromMs, toMs: Date.now() };

  results.none('ways on which a client has not recovered', stuck);
  const observations = byWay(way => clients[way].observations);
  if (!checkStalls(observations, period, results))
    console.error(
      deployment.local.gateway.output.slice(-LOG_TAIL_CHARACTERS),
      clients.gateway.logTail,
    );
  checkWrites(observations, capture.observations, results);
  await event.repair?.(deployment);
  await deployment.untilVerdict('good');
}

/** Waits until every client has written and seen an event again. Returns the ways where one has not. */
async function waitForProgress(clients: ByWay<Observer>): Promise<Way[]> {
  const sinceMs = Date.now();
  const isStuck = (way: Way): boolean =>
    progressOf(clients[way].observations).some(times => (times.at(-1) ?? 0) < sinceMs);
  while (WAYS.some(isStuck) && Date.now() < sinceMs + RECOVERY_MS) await sleep(POLL_MS);
  return WAYS.filter(isStuck);
}

/** Returns whether the gateway's clients kept up with the direct ones. */
function checkStalls(
  observations: ByWay<readonly Observation[]>,
  period: Period,
  results: Results,
): boolean {
  const verdicts = KINDS.map(kind => {
    const own = byWay(way => observations[way].filter(each => each.kind === kind));
    const stalls = byWay(way => longestStallMs(own[way], period));
    const holds = stalls.gateway <= stalls.direct + TOLERANCE_MS;
    results.check(
      `${kind}: longest stall`,
      holds,
      describe(way => seconds(stalls[way])),
    );
    if (kind !== 'json')
      results.figure(
        `${kind}: of writes alone`,
        describe(way => seconds(longestStallMs(ofType(own[way], 'write'), period))),
      );
    return holds;
  });
  results.figure(
    'locks lost',
    describe(way => ofType(observations[way], 'lock lost').length),
  );
  return verdicts.every(holds => holds);
}

function checkWrites(
  observations: ByWay<readonly Observation[]>,
  captured: readonly Observation[],
  results: Results,
): void {
  results.figure(
    'overwrites',
    describe(way => ofType(observations[way], 'overwrite').length),
  );
  const mustBeNone = {
    'overwrites by requests sent after their client left': byWay(
      way => lateOverwrites(observations[way], captured).length,
    ),
    'writes at the standby': byWay(way => ofType(observations[way], 'other cluster').length),
  };
  for (const [what, counts] of Object.entries(mustBeNone))
    results.check(
      what,
      counts.gateway === 0,
      describe(way => counts[way]),
    );
}

function byWay<T>(pick: (way: Way) => T): ByWay<T> {
  return { direct: pick('direct'), haproxy: pick('haproxy'), gateway: pick('gateway') };
}

function describe(pick: (way: Way) => string | number): string {
  return WAYS.map(way => `${way} ${pick(way)}`).join(', ');
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
