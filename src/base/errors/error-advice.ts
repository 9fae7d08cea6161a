import { APPLIES, type Configuration } from '../model/configuration.ts';
import type { ErrorDescription } from './codes/description.ts';

/* The wording that `explain` and the reference page share. */

/**
 * Returns the text that follows "What to do:". If the advice depends on the configuration, this is a
 * list in which every variant is labelled, including the default one.
 */
export function describeActions({ action, actionIn, appliesTo }: ErrorDescription): string {
  if (actionIn === undefined) return ` ${action}`;
  const adviceIn = (configuration: Configuration): string => actionIn[configuration] ?? action;
  const variants = [...new Set(appliesTo.map(adviceIn))].map(advice => {
    const configurations = appliesTo.filter(each => adviceIn(each) === advice);
    return `\n  - ${configurationLabel(configurations)}: ${advice}`;
  });
  return variants.join('');
}

function configurationLabel(configurations: readonly Configuration[]): string {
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
