import { describeRestart, type Restart, type RestartKind } from '../../promotion/restarts.ts';
import { detail, type Line } from './print.ts';
import { isVerbose } from './verbose.ts';

/** Most healthy pairs have these, and their reasons are the same for all. */
const USUAL: readonly RestartKind[] = ['writers', 'logins', 'registrations'];

/** No grpc-proxy can be detected, so only --verbose has the advice about one. */
export function formatRestarts(label: string, restarts: readonly Restart[]): Line[] {
  const isBrief = ({ kind }: Restart): boolean => !isVerbose() && USUAL.includes(kind);
  return restarts
    .filter(({ kind }) => isVerbose() || kind !== 'proxies')
    .map(each => detail(`${label}: ${isBrief(each) ? each.clients : describeRestart(each)}`));
}
