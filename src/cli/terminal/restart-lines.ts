import { describeRestart, type Restart, type RestartKind } from '../../contract/restarts.ts';
import { isVerbose } from './verbose.ts';

/** Most healthy pairs have these, and their reasons are the same for all. */
const USUAL: readonly RestartKind[] = ['writers', 'logins', 'registrations'];

/** No grpc-proxy can be detected, so only --verbose has the advice about one. */
export function formatRestarts(label: string, restarts: readonly Restart[]): string[] {
  if (isVerbose()) return restarts.map(each => `  ${label}: ${describeRestart(each)}`);
  return restarts
    .filter(({ kind }) => kind !== 'proxies')
    .map(each => `  ${label}: ${USUAL.includes(each.kind) ? each.clients : describeRestart(each)}`);
}
