import { Service } from './service.ts';

/** A program that prints `view` and the registry's values whenever they change. */
export class View extends Service {
  providers: readonly string[] = [];
  /** Each provider that has left the view, even briefly. */
  readonly dropped = new Set<string>();

  override start(): Promise<void> {
    this.providers = [];
    return super.start();
  }

  protected override onLine(line: string): void {
    if (!line.startsWith('view ')) {
      super.onLine(line);
      return;
    }
    const listed = new Set(line.match(/(?<="Addr":")[^"]+/g));
    for (const name of this.providers) if (!listed.has(name)) this.dropped.add(name);
    this.providers = [...listed].sort();
  }
}
