import { readFileSync } from 'node:fs';

const DETECTOR = readFileSync(new URL('leak-detector.mjs', import.meta.url), 'base64');

/**
 * The variables that make Node.js processes append their leaked file handles to `report`.
 *
 * @param root the folder of the code to check. Earlier releases also run in tests, and may leak.
 */
export function reportingLeaks(report: string, root: string): Record<string, string> {
  return {
    // Not a path, which a program that runs as another user might be unable to read.
    NODE_OPTIONS: `--import=data:text/javascript;base64,${DETECTOR}`,
    TEST_LEAK_REPORT: report,
    TEST_LEAK_ROOT: root,
  };
}
