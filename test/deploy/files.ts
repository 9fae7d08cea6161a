import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseAllDocuments } from 'yaml';

export const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** Files under deploy/, as paths relative to the repository root. */
export const DEPLOY_FILES = readdirSync(join(ROOT, 'deploy'), {
  recursive: true,
  withFileTypes: true,
})
  .filter(entry => entry.isFile())
  .map(entry => join(entry.parentPath, entry.name).slice(ROOT.length + 1))
  .toSorted();

export function readText(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

interface Panel {
  readonly title: string;
  readonly gridPos: {
    readonly x: number;
    readonly y: number;
    readonly w: number;
    readonly h: number;
  };
  readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[];
}

export const ALERTS = 'deploy/helm/etcd-syncer/monitoring/alerts.yaml';

export function readDashboard(): { readonly panels: readonly Panel[] } {
  const { panels } = JSON.parse(readText('deploy/helm/etcd-syncer/monitoring/dashboard.json'));
  // A row's heading has no queries.
  return { panels: panels.map((panel: Partial<Panel>) => ({ targets: [], ...panel })) };
}

/** Substitutes Grafana's variables in a query. */
export function expandVariables(expr: string, pair = '()'): string {
  return expr
    .replaceAll('$__rate_interval', '30s')
    .replaceAll('$__range', '3h')
    .replaceAll('$namespace', '()')
    .replaceAll('$pair', pair)
    .replaceAll('$instance', '.*')
    .replaceAll('$job', 'etcd-syncer');
}

/** Parses every document of a YAML file. Throws on the first syntax error. */
export function readYaml(path: string): unknown[] {
  return parseAllDocuments(readText(path)).map(document => {
    const [fault] = document.errors;
    if (fault !== undefined) throw new Error(`${path}: ${fault.message}`);
    return document.toJS() as unknown;
  });
}
