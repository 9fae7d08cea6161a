// Usage: tsx bench/profile.ts FILE.cpuprofile
// Prints self time by function, in descending order.
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';

interface CallFrame {
  readonly functionName: string;
  readonly url: string;
  readonly lineNumber: number;
  readonly columnNumber: number;
}

interface Profile {
  readonly nodes: readonly { readonly id: number; readonly callFrame: CallFrame }[];
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

const SHOWN = 45;
const [path] = process.argv.slice(2);
if (path === undefined) throw new Error('usage: profile.ts FILE.cpuprofile');
const { nodes, samples, timeDeltas } = JSON.parse(readFileSync(path, 'utf8')) as Profile;
const sourceMaps = new Map(
  [...new Set(nodes.map(({ callFrame }) => callFrame.url))].map(url => [url, readSourceMap(url)]),
);
const names = new Map(nodes.map(({ id, callFrame }) => [id, describe(callFrame)]));
const self = new Map<string, number>();
let total = 0;
for (const [i, id] of samples.entries()) {
  const name = names.get(id) ?? String(id);
  const time = timeDeltas[i] ?? 0;
  self.set(name, (self.get(name) ?? 0) + time);
  total += name.startsWith('(idle)') ? 0 : time;
}
console.log(`${(total / 1e6).toFixed(2)} s, excluding idle time`);
for (const [name, time] of [...self].toSorted((a, b) => b[1] - a[1]).slice(0, SHOWN)) {
  console.log(
    `${(time / 1e3).toFixed(0).padStart(7)} ms ${((100 * time) / total).toFixed(1).padStart(5)} %  ${name}`,
  );
}

function readSourceMap(url: string): SourceMap | undefined {
  const file = url.startsWith('file:') ? new URL(`${url}.map`) : undefined;
  if (file === undefined || !existsSync(file)) return undefined;
  return new SourceMap(JSON.parse(readFileSync(file, 'utf8')));
}

/** Names a function by its place in the sources, not in the bundle. */
function describe({ functionName, url, lineNumber, columnNumber }: CallFrame): string {
  const entry = sourceMaps.get(url)?.findEntry(lineNumber, columnNumber);
  const { originalSource = url, originalLine = lineNumber } = entry ?? {};
  const file = originalSource.replace(/^.*?\/(?=src\/|dist\/|node_modules\/)/, '');
  return `${functionName || '(anonymous)'}  ${file}:${originalLine + 1}`;
}
