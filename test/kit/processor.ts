import { runCommand } from './run-command.ts';

/** The processor for the source and its clients, when the two sides are pinned. */
export const SOURCE_PROCESSOR = 0;
/** The processor for the destination and the process that replicates to it. */
export const DESTINATION_PROCESSOR = 1;

/**
 * Pins all threads of a process to one processor. Sides on different processors approximate
 * separate hosts, except that they share the disk. Needs taskset (util-linux) and two processors.
 */
export async function pinToProcessor(processor: number, pid: number): Promise<void> {
  await runCommand('taskset', ['--all-tasks', '--cpu-list', '--pid', `${processor}`, `${pid}`]);
}
