import { isUtf8 } from 'node:buffer';
import { Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCount } from '../../base/util/units.ts';
import type { ListedEntry, ListItem } from '../../history/list.ts';
import type { KeyWrite } from '../../history/replay/replay.ts';
import { print } from '../terminal/print.ts';
import { quoteReadable } from '../terminal/readable.ts';
import { describeUncertainty } from './input.ts';

const CANDIDATES_SHOWN = 10;

export type RawChoice = 'value' | 'previous';

export interface RawOutput {
  readonly stdout: { readonly isTTY?: boolean; write(data: Uint8Array, done: () => void): unknown };
  readonly stderr: { write(text: string): unknown };
}

interface Candidate {
  readonly timeline: number;
  readonly revision: number;
  readonly write: KeyWrite;
}

export function rawOption(): Option {
  return new Option(
    '--raw [which]',
    'print only the bytes that the one selected write stored or deleted; with --raw=previous, the value before it',
  )
    .choices(['value', 'previous'] satisfies RawChoice[])
    .preset('value')
    .conflicts(['json', 'values']);
}

/** Writes the value of the only write among the items. Standard output stays empty after an error. */
export async function printRawValue(
  items: AsyncIterable<ListItem>,
  choice: RawChoice,
  { stdout, stderr }: RawOutput = process,
): Promise<void> {
  const latest: Candidate[] = [];
  const warnings: string[] = [];
  let count = 0;
  let value: Buffer | undefined;
  for await (const item of items) {
    if (item.kind === 'uncertain') warnings.push(...describeUncertainty(item.uncertain));
    if (item.kind !== 'entry') continue;
    for (const write of item.writes) {
      if (++count === 1) value = copyValue(item, write, choice);
      latest.push({ timeline: item.timeline.id, revision: item.revision, write });
      if (latest.length > CANDIDATES_SHOWN) latest.shift();
    }
  }
  if (warnings.length > 0) print(stderr, warnings);

  const [only] = latest;
  if (only === undefined)
    throw refusal('needs one write, but none is selected. Without it, `history` lists the writes.');
  if (count > 1) throw refusal(describeCandidates(latest, count));
  if (value === undefined)
    throw refusal(
      `has no previous value to print: ${quoteReadable(only.write.key)} did not exist before revision ${only.revision}`,
    );
  if (stdout.isTTY && !isPlainText(value))
    throw refusal(
      'does not write binary data or control characters to a terminal. Redirect the output to a file or a pipe, or use --values.',
    );
  const bytes = value;
  await new Promise<void>(resolve => stdout.write(bytes, resolve));
}

/** The entry's data is valid only until the next item. */
function copyValue(
  { before }: ListedEntry,
  { key, record }: KeyWrite,
  choice: RawChoice,
): Buffer | undefined {
  const source = choice === 'value' && record ? record : before.getKey(key);
  return source && Buffer.from(source.value);
}

function describeCandidates(latest: readonly Candidate[], count: number): string {
  const spansTimelines = new Set(latest.map(({ timeline }) => timeline)).size > 1;
  const list = latest.map(({ timeline, revision, write }) => {
    const place = spansTimelines ? ` of timeline ${timeline}` : '';
    return `revision ${revision}${place} (${write.record ? 'put' : 'delete'} ${quoteReadable(write.key)})`;
  });
  const flags = spansTimelines ? '--timeline, --revisions and --key' : '--revisions and --key';
  return `needs one write, but ${formatCount(count)} are selected${count > latest.length ? '. The latest' : ''}: ${list.join(', ')}. Choose one with ${flags}.`;
}

/** Tabs and line ends are part of ordinary text. */
function isPlainText(value: Buffer): boolean {
  const text = value.toString('utf8').replaceAll(/\t|\r?\n/g, '');
  return isUtf8(value) && printable(text) === text;
}

function refusal(reason: string): SyncerError {
  return new SyncerError('CONFIG_INVALID', `--raw ${reason}`);
}
