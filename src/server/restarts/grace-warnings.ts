import type { GraceOptions } from '../../client-apps/inherited-leases/grace.ts';
import type { ClientSurvey } from '../../client-apps/survey/survey.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { listNames, lockNames } from './restarts.ts';

/** Says where --lease-grace does not fit the known leases; undefined if it fits. Pure. */
export function findGraceWarnings(
  survey: ClientSurvey,
  { leaseGrace, leaseGracePrefixes = [] }: GraceOptions,
  lockKey?: string,
): readonly string[] | undefined {
  if (leaseGrace === 0) return undefined;
  const { registrations, leaders, unknown, isPartial } = survey;
  const graced = leaseGracePrefixes.map(utf8ToByteString);
  const exclusive = [...lockNames(survey, lockKey), ...leaders.map(({ prefix }) => prefix)];
  const delayed = exclusive.filter(folder => graced.some(prefix => overlaps(folder, prefix)));
  const known = [...exclusive, ...[...registrations, ...unknown].map(({ prefix }) => prefix)];
  const unused = graced.filter(prefix => !known.some(each => overlaps(each, prefix)));
  const warnings = [
    delayed.length > 0 &&
      `--lease-grace-prefix covers locks (${listNames(delayed)}), so a dead holder keeps one ${leaseGrace} s longer: list only registrations`,
    graced.length === 0 &&
      unknown.length > 0 &&
      `--lease-grace covers keys that may be locks (${listNames(unknown.map(({ prefix }) => prefix))}): list your registrations in --lease-grace-prefix`,
    unused.length > 0 &&
      !isPartial &&
      `no registration is known under ${listNames(unused)}: check --lease-grace-prefix`,
  ].filter(text => text !== false);
  return warnings.length > 0 ? warnings : undefined;
}

function overlaps(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}
