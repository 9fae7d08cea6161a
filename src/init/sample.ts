import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { exists, fileError } from './new-files.ts';

/** The packages install a copy as the service's configuration. The container image has neither. */
const SAMPLE = new URL('../../deploy/systemd/config.yaml', import.meta.url);

/** Returns true if replacing the file loses nothing. Throws CONFIG_FILE. */
export function isUntouchedSample(path: string): boolean {
  if (!(exists(path) && existsSync(SAMPLE))) return false;
  try {
    const [file, sample] = [lstatSync(path), readFileSync(SAMPLE)];
    return file.isFile() && file.size === sample.length && readFileSync(path).equals(sample);
  } catch (error) {
    throw fileError(path, error);
  }
}
