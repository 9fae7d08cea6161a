import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { readConfigFile } from '../../../config/config-file.ts';
import { loadSettings } from '../../../config/load.ts';
import { configFolders } from '../../../config/names.ts';
import { editedFlags } from '../../../config/stored-options.ts';
import type { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { isMissing } from '../../pair/find/access.ts';
import { fileAt } from '../../pair/find/candidates.ts';
import type { Health } from './report.ts';

type Verdict = Health['verdict'];

/** Adds to a running service's verdict that its file no longer fits. A broken file is found separately. */
export function withFileProblem(verdict: Verdict, dataDir: DataDir): Verdict {
  const problem = findFileProblem(dataDir);
  if (problem === undefined) return verdict;
  return {
    ...verdict,
    state: verdict.state === 'bad' ? 'bad' : problem.state,
    text: `${verdict.text}. ${problem.text}`,
    action: [verdict.action, problem.action].filter(Boolean).join(' '),
  };
}

function findFileProblem({ options }: DataDir): Omit<Verdict, 'detail'> | undefined {
  if (fileAt(options.path).options === undefined) return undefined;
  const stored = readConfigFile(options.path);
  const file = String(stored.get('config')?.value);
  // Any other path may be a container's.
  if (!configFolders(process.env).includes(dirname(file))) return undefined;
  if (isMissing(file)) {
    const text = 'Its file is gone, so it would not start again';
    return { state: 'bad', text, action: `Restore ${file}.` };
  }
  // A flag may have overridden the file from the start.
  if (!fileAt(file).options || statSync(file).ctimeMs <= statSync(options.path).ctimeMs)
    return undefined;
  const flags = editedFlags(loadSettings({ config: file }, {}).settings, stored);
  if (flags.length === 0) return undefined;
  const text = `Its file has changed since the service started: ${flags.join(', ')}`;
  return { state: 'warning', text, action: `Restart the service, or undo the change in ${file}.` };
}
