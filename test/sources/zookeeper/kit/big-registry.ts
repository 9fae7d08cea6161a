import type { Ensemble, EnsembleOptions } from './ensemble.ts';
import { Shell } from './java-client.ts';
import { ManySessions } from './many-sessions.ts';

const SERVICES = 100;

/** What an ensemble needs for 2,000 sessions of a big registry, which send nothing to stay alive. */
export const BIG_ENSEMBLE: EnsembleOptions = { heap: '1500m', lines: ['maxSessionTimeout=600000'] };

/** The folder in which the providers of a service register. */
export function providersOf(service: number): string {
  return `/dubbo/com.example.Service${service}/providers`;
}

/** The number of nodes at and below /dubbo in a registry of so many sessions. */
export function nodesOf(sessions: number): number {
  return (sessions + 2) * SERVICES + 1;
}

/** Fills an ensemble as Dubbo does: each session provides 100 services. They end when the result is disposed of. */
export async function fillRegistry(ensemble: Ensemble, sessions: number): Promise<Disposable> {
  await using shell = new Shell(ensemble);
  await shell.run('open a 30000');
  await shell.run('create a PERSISTENT /dubbo');
  for (let service = 0; service < SERVICES; service += 1) {
    await shell.run(`create a PERSISTENT /dubbo/com.example.Service${service}`);
    await shell.run(`create a PERSISTENT ${providersOf(service)}`);
  }
  return await ManySessions.open(ensemble, { sessions, nodesOfEach: SERVICES, pathOf: provider });
}

/** A provider's path as Dubbo makes it: some 650 bytes. */
function provider(session: number, service: number): string {
  const address = `dubbo%3A%2F%2F10.0.${session >> 8}.${session & 255}%3A20880%2F`;
  const parameters = `anyhost%3Dtrue%26application%3Ddemo-${session}%26interface%3Dcom.example.Service${service}`;
  return `${providersOf(service)}/${address}${parameters}${'%26key%3Dvalue'.repeat(35)}`;
}
