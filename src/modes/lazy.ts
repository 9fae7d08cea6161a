type Job = (...args: never[]) => unknown;

/** Returns a function that calls the export `name` of a module, which is loaded at the first call. */
export function lazy<Name extends string, Module extends Record<Name, Job>>(
  load: () => Promise<Module>,
  name: Name,
): (...args: Parameters<Module[Name]>) => Promise<Awaited<ReturnType<Module[Name]>>> {
  return async (...args) => (await (await load())[name](...args)) as never;
}
