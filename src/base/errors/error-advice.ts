import { APPLIES, type Configuration, pairLike } from '../model/configuration.ts';
import type { ErrorDescription } from './codes/description.ts';

/* The wording that `explain` and the reference page share. */

/**
 * Returns the text that follows "What to do:". If the advice depends on the configuration, this is a
 * list in which every variant is labelled, including the default one.
 */
export function describeActions(description: ErrorDescription): string {
  const { action, actionIn, appliesTo } = description;
  if (actionIn === undefined) return ` ${action}`;
  const adviceIn = (configuration: Configuration): string => adviceFor(description, configuration);
  const variants = [...new Set(appliesTo.map(adviceIn))].map(advice => {
    const configurations = appliesTo.filter(each => adviceIn(each) === advice);
    return `\n  - ${configurationLabel(configurations)}: ${advice}`;
  });
  return variants.join('');
}

/** A service without a standby takes the advice for its source, unless it has its own. */
export function adviceFor(
  { action, actionIn = {} }: ErrorDescription,
  configuration: Configuration,
): string {
  const shared = configuration === 'archive-watch' ? actionIn.archive : undefined;
  return actionIn[configuration] ?? shared ?? actionIn[pairLike(configuration)] ?? action;
}

function configurationLabel(configurations: readonly Configuration[]): string {
  const pairs = APPLIES.pair.filter(each => configurations.includes(each));
  const archives = APPLIES.archiveOnly.filter(each => configurations.includes(each));
  const [only] = archives.length === 1 ? archives : [];
  const archive = `an archive alone${only ? ` and --source=${pairLike(only)}` : ''}`;
  if (pairs.length === 0) return `With ${archive}`;
  return archives.length === 0 ? pairLabel(pairs) : `${pairLabel(pairs)}, or with ${archive}`;
}

function pairLabel(configurations: readonly Configuration[]): string {
  const sources = APPLIES.mirror.filter(each => configurations.includes(each));
  const flags = sources.map(source => `--source=${source}`).join(' or ');
  const mirror =
    sources.length === APPLIES.mirror.length ? 'mirror mode' : `mirror mode with ${flags}`;
  if (sources.length === configurations.length) return `In ${mirror}`;
  return sources.length === 0 ? 'With --mode=replica' : `With --mode=replica, or in ${mirror}`;
}

/** Returns the Effect line, followed by the Exception line if the code has one. */
export function describeEffects(description: ErrorDescription): readonly string[] {
  const effect = `Effect: ${describeEffect(description)}.`;
  const { exception } = description;
  return exception === undefined ? [effect] : [effect, `Exception: ${exception}.`];
}

function describeEffect({
  about,
  effect,
  effectText,
  isUsage,
  appliesTo,
}: ErrorDescription): string {
  if (effectText !== undefined) return effectText;
  if (effect === 'retried') return '`run` keeps running and retries; other commands may give up';
  if (effect === 'reported') return 'etcd-syncer reports it and continues';
  const exits = `the command that reports it exits with code ${isUsage === true ? 2 : 3}`;
  // See SourceFailures in src/mirror/source-failures.ts.
  return about === 'source' && appliesTo.includes('zookeeper')
    ? `${exits}. With --source=zookeeper, \`run\` may stay up without replicating, to renew the standby's leases`
    : exits;
}

/** For advice that is shown without a configuration. */
export const ENDPOINTS_LEGEND =
  "SOURCE and DESTINATION stand for a cluster's client URLs. The status fills them in.";
