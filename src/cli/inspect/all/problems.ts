import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorText } from '../../../base/errors/errors.ts';
import { readConfigFile } from '../../../config/config-file.ts';
import { loadSettings } from '../../../config/load.ts';
import { configFolders } from '../../../config/names.ts';
import type { Config } from '../../../config/options.ts';
import { editedFlags } from '../../../config/stored-options.ts';
import { fileAt } from '../../pair/find/candidates.ts';
import { findSilentGateway } from '../../pair/find/gateways.ts';
import type { Health } from './report.ts';

/* What a running service does not know: that its file no longer fits it, or that its gateway is down. */

type Verdict = Health['verdict'];
type Problem = Pick<Verdict, 'state' | 'text' | 'action'>;

export async function withHostProblems(verdict: Verdict, config: Config): Promise<Verdict> {
  const problems = [findFileProblem(config), await findGatewayProblem(config)];
  return problems.filter(problem => problem !== undefined).reduce<Verdict>(withProblem, verdict);
}

function withProblem(verdict: Verdict, problem: Problem): Verdict {
  return {
    ...verdict,
    state: verdict.state === 'bad' ? 'bad' : problem.state,
    text: `${verdict.text}. ${problem.text}`,
    action: [verdict.action, problem.action].filter(Boolean).join(' '),
  };
}

function findFileProblem({ dataDir: { options } }: Config): Problem | undefined {
  if (fileAt(options.path).options === undefined) return undefined;
  const stored = readConfigFile(options.path);
  const file = String(stored.get('config')?.value);
  // Any other path may be a container's.
  if (!configFolders(process.env).includes(dirname(file))) return undefined;
  try {
    const flags = editedFlags(loadSettings({ config: file }, {}).settings, stored);
    // In a file that is older than the start, a difference means that a flag overrides it.
    if (flags.length === 0 || statSync(file).ctimeMs <= statSync(options.path).ctimeMs)
      return undefined;
    const text = `Its file has changed since the service started: ${flags.join(', ')}`;
    const action = `Restart the service, or undo the change in ${file}.`;
    return { state: 'warning', text, action };
  } catch (error) {
    const text = 'Its file cannot be loaded, so it would not start again';
    return { state: 'bad', text, action: `Correct or restore the file: ${errorText(error)}.` };
  }
}

async function findGatewayProblem(config: Config): Promise<Problem | undefined> {
  const silent = await findSilentGateway(config, process.env);
  if (silent === undefined) return undefined;
  const action =
    silent.failure === undefined
      ? `Read the gateway's log, and start it. If this host no longer needs it, delete ${silent.folder}.`
      : `Read the gateway's log, and restart it: ${silent.failure}.`;
  return { state: 'bad', text: 'Its gateway on this host does not respond', action };
}
