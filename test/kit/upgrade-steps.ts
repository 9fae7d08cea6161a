import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import released from '../../testdata/surface.json' with { type: 'json' };

/** The parts "When you upgrade" of a changelog's sections after the recorded release. */
export class UpgradeSteps {
  /** Everything that the steps show as code. */
  readonly #spans: readonly string[];

  constructor(changelog = readFileSync(join(import.meta.dirname, '../../CHANGELOG.md'), 'utf8')) {
    const [later = ''] = changelog.split(`\n## ${released.version}\n`);
    const steps = later
      .split(/^(?=###? )/m)
      .filter(part => part.startsWith('### When you upgrade\n'))
      .join('');
    this.#spans = [...steps.matchAll(/`([^`]+)`/g)].map(([, span = '']) => span);
  }

  /** True if one piece of code has all of `names`, each in full. */
  mention(...names: readonly string[]): boolean {
    const patterns = names.map(
      name => new RegExp(`(?<![\\w./-])${RegExp.escape(name)}(?![\\w./-])`),
    );
    return this.#spans.some(span => patterns.every(pattern => pattern.test(span)));
  }

  /** Returns the names of `before` that are not in `now`, and have no step. */
  unexplained(before: readonly string[], now: readonly string[]): string[] {
    return before.filter(name => !now.includes(name) && !this.mention(name));
  }

  /** The same for dotted paths, where the step of an object that is gone covers its fields. */
  unexplainedPaths(before: readonly string[], now: readonly string[]): string[] {
    const exists = (path: string): boolean =>
      now.some(other => other === path || other.startsWith(`${path}.`));
    const isCovered = (path: string): boolean => {
      if (path === '' || exists(path)) return false;
      return this.mention(path) || isCovered(path.replace(/\.?[^.]*$/, ''));
    };
    return before.filter(path => !exists(path) && !isCovered(path));
  }
}
