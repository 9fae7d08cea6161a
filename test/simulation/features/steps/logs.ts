import assert from 'node:assert/strict';
import { currentProcess } from '../../edge/process.ts';
import { runOn } from '../../machine/scheduler.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Process } from '../../world/process.ts';
import type { Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';

/* What the processes log. */

export interface LogLine {
  readonly text: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export const STATE_COPIED = "installed a copy of the active instance's state";

/** True if `text` is a part of the message, or the value of a field such as `code` or `step`. */
export const says = (line: LogLine, text: string): boolean =>
  line.text.includes(text) || Object.values(line.fields).includes(text);

export const hasLogged = (lines: readonly LogLine[], text: string): boolean =>
  lines.some(line => says(line, text));

export function onLog(process: Process, listener: (line: LogLine) => void): void {
  const trace = process.onLog.bind(process);
  process.onLog = (level, fields, text) => {
    trace(level, fields, text);
    listener({ text, fields: { ...(fields as object) } });
  };
}

/** Returns a function for everything that a command has logged and printed since this call. */
export function followOutput(process: Process): () => string {
  const { stdout, stderr } = runOn(process, currentProcess);
  const logged: string[] = [];
  onLog(process, ({ text }) => logged.push(text));
  return () => [...logged, stdout.text, stderr.text].join('\n');
}

/** Returns a list that grows by each line that an instance logs, also after a restart. */
export function followLogs({ world }: Stage): readonly LogLine[] {
  const lines: LogLine[] = [];
  const follow = ({ running }: Service) => running && onLog(running, line => lines.push(line));
  world.services.forEach(follow);
  world.listeners.add((event, host) => {
    if (event === 'service started') world.services.filter(each => each === host).forEach(follow);
  });
  return lines;
}

/** Expects that the instances log `text` this often during the actions. */
export const logging =
  (count: number | 'some', text: string, ...actions: Action[]): Action =>
  async stage => {
    const lines = followLogs(stage);
    await inTurn(...actions)(stage);
    const seen = lines.filter(line => says(line, text)).length;
    assert(count === 'some' ? seen > 0 : seen === count, `"${text}" was logged ${seen} times`);
  };
