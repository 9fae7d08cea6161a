import type { Reporter, TestModule } from 'vitest/node';
import { TOO_LATE } from './deadline.ts';
import { TIER, type Tier } from './tiers.ts';

declare module 'vitest' {
  export interface ProvidedContext {
    /** Servers that could not be fetched, each with the reason. */
    unavailable: readonly string[];
  }
}

const COMMANDS: Readonly<Record<Tier, string>> = {
  quick: 'npm test',
  ci: 'npm run test:ci',
  nightly: 'npm run test:nightly',
};

/** Ends a run with what it left out, and what would enable that. */
export class NotRunReporter implements Reporter {
  readonly #filesOf: (tier: Tier) => readonly string[];

  constructor(filesOf: (tier: Tier) => readonly string[]) {
    this.#filesOf = filesOf;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const projects = new Set(modules.map(({ project }) => project));
    const lines = [
      ...[...projects].flatMap(project => project.getProvidedContext().unavailable ?? []),
      ...describeUnmetRequirements(modules),
      ...describeLateTests(modules),
      ...this.#describeLaterTiers(),
    ];
    for (const line of lines) process.stdout.write(`not run: ${line}\n`);
  }

  #describeLaterTiers(): readonly string[] {
    const files = (tier: Tier): string =>
      `the ${this.#filesOf(tier).length} files of the ${tier} tier`;
    const nightly = `${files('nightly')}, other releases, large sizes, mutations and drills: ${COMMANDS.nightly}`;
    if (TIER === 'quick') return [`${files('ci')}: ${COMMANDS.ci}`, nightly];
    return TIER === 'ci' ? [nightly] : [];
  }
}

function describeLateTests(modules: readonly TestModule[]): readonly string[] {
  const { length } = modules
    .flatMap(({ children }) => [...children.allTests('skipped')])
    .map(test => test.result())
    .filter(result => result.state === 'skipped' && result.note === TOO_LATE);
  if (length === 0) return [];
  return [`${length} of the tests, because the time was up: ${COMMANDS.ci}`];
}

function describeUnmetRequirements(modules: readonly TestModule[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const { children, project } of modules) {
    const unmet = (project.config.tags ?? []).filter(({ skip }) => skip);
    for (const { tags } of children.allTests()) {
      for (const { name, description = name } of unmet.filter(tag => tags.includes(tag.name)))
        counts.set(description, (counts.get(description) ?? 0) + 1);
    }
  }
  return [...counts].map(
    ([needed, count]) =>
      `${count === 1 ? '1 test that needs' : `${count} tests that need`} ${needed}`,
  );
}
