import { shellQuote } from '../util/shell-quote.ts';

/** What the operator does next. The field names are those of /status. */
export type NextStep =
  | {
      readonly action: 'run';
      /** The arguments of `etcd-syncer`. */
      readonly args: readonly string[];
      /** Sentences about what has to precede the command. */
      readonly first?: string;
      /** A clause about what only the operator can know. */
      readonly only_if?: string;
      /** The service has to be stopped for the command, and started again afterwards. */
      readonly while_stopped?: true;
    }
  | {
      readonly action: 'supply';
      /** The cluster that has to be started or reached. `repair` is anything else that needs a person. */
      readonly needs: 'primary' | 'standby' | 'old-primary' | 'repair';
      readonly text: string;
    }
  | { readonly action: 'wait'; readonly text?: string };

/** Returns whole sentences, or undefined if there is nothing to say. */
export function describeNextStep(step: NextStep): string | undefined {
  if (step.action !== 'run') return step.text;
  const { args, first, only_if, while_stopped } = step;
  const run = `run \`etcd-syncer ${args.map(shellQuote).join(' ')}\``;
  const task = while_stopped ? `stop etcd-syncer, ${run}, and start it again` : run;
  const lead = only_if === undefined ? first && 'then' : `only if ${only_if},`;
  const sentence = lead ? `${lead} ${task}.` : `${task}.`;
  return `${first ? `${first} ` : ''}${sentence.charAt(0).toUpperCase()}${sentence.slice(1)}`;
}
