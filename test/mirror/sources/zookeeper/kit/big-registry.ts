import type { Ensemble, EnsembleOptions } from './ensemble.ts';
import { Shell } from './java-client.ts';
import { ManySessions } from './many-sessions.ts';

export const SERVICES = 100;

/** Ensemble settings for a large registry of 2,000 sessions that send no pings. */
export const BIG_ENSEMBLE: EnsembleOptions = { heap: '1500m', lines: ['maxSessionTimeout=600000'] };

/** The parent node under which a service's providers register. */
export function providersOf(service: number): string {
  return `/dubbo/com.example.Service${service}/providers`;
}

/** The number of nodes at and below /dubbo in a registry with this many sessions. */
export function nodesOf(sessions: number): number {
  return (sessions + 2) * SERVICES + 1;
}

/**
 * Fills an ensemble as Dubbo would, with 100 services per session. Disposing of the result ends the
 * sessions.
 */
export async function fillRegistry(ensemble: Ensemble, sessions: number): Promise<Disposable> {
  await using shell = new Shell(ensemble);
  await shell.run('open a 30000');
  await shell.run('create a PERSISTENT /dubbo');
  for (let service = 0; service < SERVICES; service += 1) {
    await shell.run(`create a PERSISTENT /dubbo/com.example.Service${service}`);
    await shell.run(`create a PERSISTENT ${providersOf(service)}`);
  }
  return await ManySessions.open(ensemble, {
    sessions,
    nodesPerSession: SERVICES,
    pathOf: provider,
  });
}

/** A provider path in Dubbo's format, about 650 bytes long. */
export function provider(session: number, service: number): string {
  const address = `dubbo%3A%2F%2F10.0.${session >> 8}.${session & 255}%3A20880%2F`;
  const parameters = `anyhost%3Dtrue%26application%3Ddemo-${session}%26interface%3Dcom.example.Service${service}`;
  return `${providersOf(service)}/${address}${parameters}${'%26key%3Dvalue'.repeat(35)}`;
}
