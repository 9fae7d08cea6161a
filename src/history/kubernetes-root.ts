import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { quote } from '../etcd/wire/describe.ts';
import { DEFAULT_ROOT, rootMarkedBy } from './kubernetes.ts';
import { listHistory } from './list.ts';
import type { Timeline } from './replay/timeline.ts';
import type { Workspace } from './replay/workspace.ts';

/**
 * Returns the --etcd-prefix of the API server whose data the input has, with its final slash. The
 * default one is taken if the input has it, or has none.
 *
 * @param prefixes if any are given, only a root that overlaps one counts
 */
export async function findRoot(
  timelines: readonly Timeline[],
  prefixes: readonly ByteString[],
  workspace: Workspace,
): Promise<ByteString> {
  const isWanted = (root: ByteString): boolean =>
    prefixes.length === 0 || prefixes.some(each => each.startsWith(root) || root.startsWith(each));
  const roots = new Set<ByteString>();
  for (const search of [rootsInBase, rootsInWrites]) {
    for await (const root of search(timelines, workspace)) {
      if (!isWanted(root)) continue;
      if (root === DEFAULT_ROOT) return root;
      roots.add(root);
    }
    if (roots.size > 0) break;
  }
  const [only = DEFAULT_ROOT, other] = roots;
  if (other === undefined) return only;
  const text = `the input has several Kubernetes clusters, such as ${quote(only)} and ${quote(other)}: name one with --prefix`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** An API server creates its mark when it first starts, so that is among the oldest rows. */
async function* rootsInBase(
  timelines: readonly Timeline[],
  { signal }: Workspace,
): AsyncGenerator<ByteString> {
  const timeline = timelines.at(-1);
  if (timeline === undefined) return;
  // The search for the selected writes verifies the files that it uses.
  await using input = await timeline.open(timeline.bases.at(-1) ?? timeline.start, 'known');
  for await (const rows of input.snapshot?.rows() ?? []) {
    signal.throwIfAborted();
    yield* rows.flatMap(({ key }) => rootMarkedBy(key) ?? []);
  }
}

async function* rootsInWrites(
  timelines: readonly Timeline[],
  workspace: Workspace,
): AsyncGenerator<ByteString> {
  const isSelected = (key: ByteString): boolean => rootMarkedBy(key) !== undefined;
  for await (const item of listHistory(timelines, { isSelected }, workspace))
    if (item.kind === 'entry') yield* item.writes.flatMap(({ key }) => rootMarkedBy(key) ?? []);
}
