import type { Status } from '../../../src/server/status/status.ts';
import type { Outcome } from './process.ts';

/* Reads the program's output as an operator would: for a verdict, and for commands to run. */

const PRINTED_COMMAND = /`etcd-syncer ([^`\n]+)`( at every instance)?/g;

export interface Step {
  readonly args: readonly string[];
  readonly whileStopped?: boolean;
  readonly atEveryInstance?: boolean;
}

export const FAILOVER: Step = { args: ['promote', '--accept-loss'] };

export interface Advice {
  /** undefined if the service did not respond. */
  readonly status: Status | undefined;
  readonly code: string | undefined;
  readonly text: string;
  /** The operator chooses among these. */
  readonly steps: readonly Step[];
}

export function stepsIn(text: string): Step[] {
  return [...text.matchAll(PRINTED_COMMAND)].map(([, line = '', everywhere]) => ({
    atEveryInstance: everywhere !== undefined,
    // Its help says how to replace a cluster's data.
    args: line.replace(/^adopt --help/, 'adopt --overwrite').split(' '),
  }));
}

/** Returns the commands that a failed one suggests, which may be itself with another option. */
export function stepsAfter(failed: Step, { stdout, stderr }: Outcome): Step[] {
  const text = stdout + stderr;
  const options = [
    ...text.matchAll(/\badd (--force|--standby-only|--accept-loss|--cluster-id=[0-9a-f]+)\b/g),
  ].map(([, option = '']) => option);
  return [
    // A refusal suggests `release` only if etcd-syncer is lost.
    ...stepsIn(text).filter(({ args }) => args[0] !== 'release'),
    ...options.map(option => ({ ...failed, args: [...failed.args, option] })),
  ];
}

/**
 * @param outcome of `status --json`
 * @param lastExit of the service, as its log shows it
 */
export function adviceIn({ exitCode, stdout, stderr }: Outcome, lastExit?: Outcome): Advice {
  if (exitCode !== 0) {
    const quoted = /exited at \S+ with (\w+)/.exec(stderr)?.[1];
    const text = quoted ? stderr : `${stderr}${lastExit?.stderr ?? ''}`;
    return { status: undefined, code: quoted ?? lastExit?.code, text, steps: stepsIn(text) };
  }
  const status: Status = JSON.parse(stdout);
  const { state, text, detail, action = '', code, next_step: next } = status.verdict ?? {};
  const printed = stepsIn(`${text} ${detail} ${action}`);
  // If the next step has a condition, the text names the alternatives.
  const steps =
    next?.action === 'run'
      ? [
          { args: next.args, whileStopped: next.while_stopped === true },
          ...printed.filter(({ args }) => next.only_if && args[0] !== next.args[0]),
        ]
      : printed;
  return { status, code, text: `${state} ${code ?? ''}: ${text}. ${detail} ${action}`, steps };
}
