import assert from 'node:assert/strict';
import { required } from '../../../../src/base/util/required.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import { stepsIn } from '../../world/advice.ts';
import type { Outcome, Process } from '../../world/process.ts';
import type { Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';
import { findCluster } from './clusters.ts';
import { WAIT_MS } from './flow.ts';
import { type Machine, machineOf, serviceOf } from './machines.ts';

/* Running etcd-syncer's commands. */

/** A command line, or its parts. `<a>` stands for the ID of cluster a. */
export type Line = string | readonly Line[];
/** An exit code, or an error code, which implies one. */
export type Ending = number | string;
/** A text that the output must contain, with IDs as in a `Line`, or a pattern that it must match. */
export type Mention = string | RegExp;

export interface Printed {
  readonly stdout: string;
  readonly stderr: string;
  readonly output: string;
}

export const EXIT_USAGE = 2;
export const EXIT_REFUSED = 3;
const USAGE_ERRORS = ['CONFIG_INVALID', 'CONFIG_FILE'];

export const FAILOVER = 'promote --accept-loss';
export const STANDBY_ONLY = `${FAILOVER} --standby-only`;
export const ACCEPT_INCOMPLETE = `${STANDBY_ONLY} --accept-incomplete`;
export const UNDO = 'promote --undo --yes';
export const ADOPT = 'adopt --overwrite=<b> --yes';
export const CONFIRM_CLEANUP = 'rehearse --confirm-cleanup --yes';
export const REHEARSE = 'rehearse --yes';
export const END_REHEARSAL = 'rehearse --end --yes';

/** Replaces each `<a>` with the ID of that cluster. */
function withIds({ network }: Service, text: string): string {
  return text.replaceAll(/<(\w)>/g, (_, name) =>
    required(findCluster(network, name), `cluster ${name}`).id.toString(16),
  );
}

function argsOf(machine: Service, line: Line): string[] {
  if (typeof line === 'string') return withIds(machine, line).split(' ');
  return line.flatMap(part => argsOf(machine, part));
}

/** Starts a command, and expects nothing of it. */
export function spawn(machine: Service, line: Line): { process: Process; ended: Promise<Outcome> } {
  const ended = machine.run(argsOf(machine, line));
  return { process: required([...machine.processes].at(-1), 'the command'), ended };
}

export function expectEnding({ exitCode, code, stdout, stderr }: Outcome, expected: Ending): void {
  const message = `expected ${expected}, not ${exitCode} ${code ?? ''}: ${stdout}${stderr}`;
  if (typeof expected === 'number') assert.equal(exitCode, expected, message);
  else {
    const implied = USAGE_ERRORS.includes(expected) ? EXIT_USAGE : EXIT_REFUSED;
    assert.deepEqual([exitCode, code], [implied, expected], message);
  }
}

/** Runs a command without the operator, so the clients stay where they are. */
export async function run(
  machine: Service,
  line: Line,
  expected: Ending = 0,
  ...mentions: Mention[]
): Promise<Printed> {
  const outcome = await spawn(machine, line).ended;
  expectEnding(outcome, expected);
  const { stdout, stderr } = outcome;
  const output = stdout + stderr;
  for (const each of mentions)
    if (typeof each === 'string')
      assert(output.includes(withIds(machine, each)), `no ${each} in: ${output}`);
    else assert.match(output, each);
  return { stdout, stderr, output };
}

/** Like `run` with --json. Returns the report. */
export async function json(machine: Service, line: Line, expected: Ending = 0) {
  return JSON.parse((await run(machine, [line, '--json'], expected)).stdout);
}

export const succeeds =
  (line: Line, ...mentions: Mention[]): Action =>
  stage =>
    run(serviceOf(stage), line, 0, ...mentions);

export const fails =
  (line: Line, expected: Ending, ...mentions: Mention[]): Action =>
  stage =>
    run(serviceOf(stage), line, expected, ...mentions);

export const changes =
  (line: Line, expected = true, ending: Ending = 0): Action =>
  async stage =>
    assert.equal((await json(serviceOf(stage), line, ending)).changed, expected, String(line));
export const changesNothing = (line: Line): Action =>
  inTurn(changes(line, false), succeeds(line, /Nothing was (changed|written)/));
export const changesOnce = (line: Line): Action => inTurn(changes(line), changesNothing(line));

/** Starts a command without waiting for it. */
export const begin =
  (line: Line): Action =>
  async stage =>
    void spawn(serviceOf(stage), line);

/** The operator runs and confirms the command, at any instance, and moves the clients if the roles change. */
export const must =
  (line: Line, machine?: Machine): Action =>
  async stage => {
    const service = machineOf(stage, machine ?? stage.operator.service);
    const args = argsOf(service, line);
    assert(await stage.operator.take(service, { args }, 0), `${args.join(' ')} has failed`);
  };

/** Waits for the service's next exit, which must be a refusal, and returns its error output. */
export const exitsWith =
  (code: string | RegExp, machine?: Machine) =>
  async (stage: Stage): Promise<string> => {
    const service = machineOf(stage, machine);
    await stage.world.until(() => service.lastExit !== undefined, WAIT_MS);
    const exit = required(service.lastExit, `an exit of ${service.name} with ${code}`);
    if (typeof code === 'string') assert.equal(exit.code, code, exit.stderr);
    else assert.match(exit.code ?? '', code);
    assert.equal(exit.exitCode, EXIT_REFUSED);
    return exit.stderr;
  };

/** Returns the first command in a text that begins with these words. */
export function suggested(text: string | undefined, beginning: string): string {
  const lines = stepsIn(text ?? '').map(({ args }) => args.join(' '));
  const line = lines.find(each => each.startsWith(beginning));
  return required(line, `\`${beginning}\` in ${text}`);
}
