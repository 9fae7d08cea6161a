/** The `packages` of package-lock.json, by installation path. */
export type LockedPackages = Readonly<Record<string, LockEntry>>;

interface LockEntry {
  readonly version: string;
  readonly integrity?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

export interface LockedPackage {
  readonly path: string;
  /** NAME@VERSION */
  readonly spec: string;
  readonly integrity: string;
}

/** Lists the named packages and all that they require. Optional dependencies are skipped. */
export function withDependencies(lock: LockedPackages, names: readonly string[]): LockedPackage[] {
  const found = new Map<string, LockedPackage>();
  const visit = (name: string, parent: string): void => {
    const path = resolve(lock, name, parent);
    if (found.has(path)) return;
    const { version, integrity, dependencies = {} } = lock[path] ?? {};
    if (integrity === undefined) throw new Error(`package-lock.json has no checksum for ${name}`);
    found.set(path, { path, spec: `${name}@${version}`, integrity });
    for (const dependency of Object.keys(dependencies)) visit(dependency, `${path}/`);
  };
  for (const name of names) visit(name, '');
  return [...found.values()];
}

/** Searches upwards from `parent`, as Node.js does. */
function resolve(lock: LockedPackages, name: string, parent: string): string {
  const path = `${parent}node_modules/${name}`;
  if (path in lock || parent === '') return path;
  return resolve(lock, name, parent.slice(0, parent.lastIndexOf('node_modules/')));
}
