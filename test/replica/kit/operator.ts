import { expect } from 'vitest';
import { Program } from '../../kit/program.ts';
import type { ReplicaPair } from '../../kit/replica-pair.ts';

/** Runs a command against the pair's running etcd-syncer. */
export async function command(pair: ReplicaPair, ...args: string[]) {
  await using program = new Program([...args, ...pair.operatorArgs]);
  const code = await program.exited();
  return { code, stdout: program.stdout, output: program.stdout + program.stderr };
}

export async function succeed(pair: ReplicaPair, ...args: string[]): Promise<string> {
  const { code, stdout, output } = await command(pair, ...args);
  expect(code, output).toBe(0);
  return stdout;
}
