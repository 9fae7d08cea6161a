// Reads the public surface of a built checkout from the outside: from its generated pages, its
// deploy files and its program.
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { freePort } from '../test/kit/ports.ts';
import { Program } from '../test/kit/program.ts';
import { runCommand } from '../test/kit/run-command.ts';
import { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';

const TEMPORARY = join(tmpdir(), 'etcd-syncer-surface-');

export interface OptionSurface {
  readonly default: string;
  readonly commands: string;
}

export interface DocumentedSurface {
  /** Flags without dashes, which are also the keys of the configuration file. */
  readonly options: Readonly<Record<string, OptionSurface>>;
  readonly variables: readonly string[];
  /** By code: whether the error is retried, only reported, or fatal, and with which exit code. */
  readonly errors: Readonly<Record<string, string>>;
  /** By name: the kind and the labels. */
  readonly metrics: Readonly<Record<string, string>>;
}

export interface DeploySurface {
  /** By path, such as `tls.peer.secret`: the default as JSON. */
  readonly helmValues: Readonly<Record<string, string>>;
  readonly alerts: readonly string[];
}

export interface CommandSurface {
  readonly flags: readonly string[];
  readonly exitCodes: readonly string[];
}

/** The fields are dotted paths, such as `lag.seconds`. An array has the fields of its items. */
export type StatusSurface = Record<'status' | 'gatewayStatus' | 'phases' | 'roles', string[]>;

/** By path: the HTTP methods. */
export type Routes = Readonly<Record<string, string>>;

export function programOf(checkout: string): string {
  return join(checkout, 'dist/cli/main.js');
}

/** Reads the pages that are generated from the tables of options, error codes and metrics. */
export function readDocumentedSurface(checkout: string): DocumentedSurface {
  const folder = join(checkout, 'docs/reference/generated');
  const [errors = '', metrics = '', options = ''] = ['errors', 'metrics', 'options'].map(name =>
    readFileSync(join(folder, `${name}.md`), 'utf8'),
  );
  const effects = /^#+ ([A-Z\d_]+)\n[\s\S]*?^- (?:Effect:|etcd-syncer) (.*)/gm;
  return {
    options: Object.fromEntries(
      tableRows(options).map(([flag = '', , byDefault = '', commands = '']) => [
        flag.replace(/^`--([\w-]+).*/, '$1'),
        { default: byDefault.replaceAll('`', ''), commands },
      ]),
    ),
    variables: [...new Set(options.match(/ETCD_SYNCER_[A-Z_]+/g))],
    errors: Object.fromEntries(
      [...errors.matchAll(effects)].map(([, code = '', effect = '']) => [code, effectOf(effect)]),
    ),
    metrics: Object.fromEntries(
      tableRows(metrics).map(([name = '', kind = '', labels = '']) => [
        name.replaceAll('`', ''),
        `${kind} ${labels}`.trim(),
      ]),
    ),
  };
}

/** Returns an error's effect as testdata/surface.json spells it, from the wording of any release. */
function effectOf(sentence: string): string {
  const exitCode = /exit.* (\d)/.exec(sentence)?.[1];
  if (exitCode !== undefined) return `stops, exit ${exitCode}`;
  return /retries|trying/.test(sentence) ? 'goes on trying' : 'goes on';
}

function tableRows(page: string): string[][] {
  return [...page.matchAll(/^\| (`.*) \|$/gm)].map(([, row = '']) => row.split(' | '));
}

export function readDeploySurface(checkout: string): DeploySurface {
  const read = (path: string): string => readFileSync(join(checkout, 'deploy', path), 'utf8');
  const alerts = read('prometheus/alerts.yaml').matchAll(/- alert: (\w+)/g);
  return {
    helmValues: Object.fromEntries(leavesOf(parse(read('helm/etcd-syncer/values.yaml')), [])),
    alerts: [...alerts].map(([, name = '']) => name),
  };
}

function leavesOf(value: unknown, path: readonly string[]): [string, string][] {
  const isMap = typeof value === 'object' && value !== null && !Array.isArray(value);
  const entries = isMap ? Object.entries(value) : [];
  if (entries.length === 0) return [[path.join('.'), JSON.stringify(value)]];
  return entries.flatMap(([key, child]) => leavesOf(child, [...path, key]));
}

/** Lists what /status can contain. Types do not exist at run time, so the compiler names it in errors. */
export function readStatusSurface(checkout: string): StatusSurface {
  const files = globSync(join(checkout, 'src/**/*status.ts'));
  const imports = ['Status', 'GatewayStatus'].map(type => {
    const file = files.find(one => readFileSync(one, 'utf8').includes(`export interface ${type} `));
    return `import type { ${type} } from ${JSON.stringify(file)};`;
  });
  const unions = [
    'FieldsOf<Status>',
    'FieldsOf<GatewayStatus>',
    "Status['phase']",
    "NonNullable<Status['ha']>['role']",
  ];
  // The template makes the compiler list a union's members, where it would print its alias.
  const mistakes = unions.map((union, i) => `export const v${i}: never = '' as \`=\${${union}}\`;`);
  const fieldsOf = readFileSync(join(import.meta.dirname, 'fields-of.ts'), 'utf8');
  const config = {
    extends: join(checkout, 'tsconfig.json'),
    compilerOptions: {
      rootDir: '/',
      rewriteRelativeImportExtensions: false,
      typeRoots: [join(checkout, 'node_modules/@types')],
    },
    include: ['fields.mts'],
  };
  using dir = mkdtempDisposableSync(TEMPORARY);
  writeFileSync(join(dir.path, 'fields.mts'), [...imports, ...mistakes, fieldsOf].join('\n'));
  writeFileSync(join(dir.path, 'tsconfig.json'), JSON.stringify(config));
  const tsc = join(checkout, 'node_modules/.bin/tsc');
  const { stdout } = spawnSync(tsc, ['-p', dir.path, '--noErrorTruncation'], { encoding: 'utf8' });
  const errors = stdout.match(/^.*fields\.mts\(.*/gm) ?? [];
  if (errors.length !== unions.length) throw new Error(`the compiler listed nothing: ${stdout}`);
  const [status = [], gatewayStatus = [], phases = [], roles = []] = errors.map(
    error => error.match(/(?<="=)[^"]+/g) ?? [],
  );
  return { status, gatewayStatus, phases, roles };
}

/** Lists a command and its subcommands from their help. The program itself has the name ''. */
export async function listCommands(
  program: string,
  names: readonly string[] = [],
): Promise<Record<string, CommandSurface>> {
  const helpWith = (flag: string): Promise<string> =>
    runCommand(process.execPath, [program, ...names, flag]);
  const short = await helpWith('--help');
  const help = short.includes('--help-all') ? await helpWith('--help-all') : short;
  // Only this paragraph: in the examples below it, an address such as 10.1.0.9:9380 looks like a code.
  const [, codes = ''] = /Exit code (0:(?:.+\n?)*)/.exec(help) ?? [];
  // The program's own help groups its commands under several headings.
  const list = names.length === 0 ? /^Options:\n([\s\S]*)/m : /^Commands:\n((?: .*\n)*)/m;
  const [, listed = ''] = list.exec(help) ?? [];
  const own: CommandSurface = {
    flags: [...help.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag = '']) => flag),
    exitCodes: [...codes.matchAll(/\b(\d):/g)].map(([, code = '']) => code),
  };
  const below = [...listed.matchAll(/^ {2}([a-z][a-z-]*)/gm)]
    .map(([, name = '']) => name)
    .filter(name => name !== 'help');
  const commands = { [names.join(' ')]: own };
  // One at a time: a process for every command would starve the tests that run meanwhile.
  for (const name of below) Object.assign(commands, await listCommands(program, [...names, name]));
  return commands;
}

/**
 * Lists the routes of every configuration, and of the gateway. No cluster is needed, because the
 * HTTP port opens before either side responds.
 */
export async function listRoutes(program: string): Promise<Record<string, Routes>> {
  const unused = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const [source, destination] = [await unused(), await unused()];
  const mirror = [`--source-endpoints=${source}`, `--dest-endpoints=${destination}`];
  const replica = [
    '--mode=replica',
    `--source-endpoints=${source}`,
    `--standby-peers=http://${destination}`,
    `--standby-listen-peer-urls=http://${await unused()},http://${await unused()}`,
  ];
  const configurations = {
    raft: ['--join', ...mirror],
    'raft --ha': ['--ha', '--join', ...mirror],
    watch: ['--source=watch', ...mirror],
    'watch --ha': ['--ha', '--source=watch', ...mirror],
    zookeeper: ['--source=zookeeper', ...mirror],
    'zookeeper --ha': ['--ha', '--source=zookeeper', ...mirror],
    replica,
    'replica --ha': ['--ha', '--join', ...replica],
  };
  const routes: Record<string, Routes> = {};
  for (const [name, flags] of Object.entries(configurations)) {
    routes[name] = await inFolder(dir => routesOfService(program, flags, dir));
  }
  const gateway = [...mirror, `--listen-addr=${await unused()}`];
  routes.gateway = await inFolder(dir => routesOfGateway(program, gateway, dir));
  return routes;
}

async function inFolder<T>(work: (dir: string) => Promise<T>): Promise<T> {
  using dir = mkdtempDisposableSync(TEMPORARY);
  return await work(dir.path);
}

async function routesOfService(
  main: string,
  flags: readonly string[],
  dir: string,
): Promise<Routes> {
  const tokenFile = join(dir, 'token');
  writeFileSync(tokenFile, 'a-token-of-the-tests', { mode: 0o600 });
  await using syncer = await Syncer.create([...flags, `--http-token-file=${tokenFile}`], { main });
  syncer.start();
  await syncer.until(() => true);
  return await routesAt(syncer.httpAddress);
}

async function routesOfGateway(
  main: string,
  flags: readonly string[],
  dir: string,
): Promise<Routes> {
  const address = `127.0.0.1:${await freePort()}`;
  const args = ['gateway', ...flags, `--data-dir=${dir}`, `--metrics-addr=${address}`];
  await using _gateway = new Program(args, {}, { main });
  await until(async () => (await fetch(`http://${address}/status`)).ok, "the gateway's HTTP port");
  return await routesAt(address);
}

async function routesAt(address: string): Promise<Routes> {
  // The message of a 404 lists all paths, and that of a 405 the methods of one path.
  const errorOf = async (path: string): Promise<string> => {
    const response = await fetch(`http://${address}${path}`, { method: 'DELETE' });
    return ((await response.json()) as { message: string }).message;
  };
  const routes: Record<string, string> = {};
  for (const path of (await errorOf('/-')).match(/(?<= )\/[\w/-]*/g) ?? []) {
    // The files of the status page are not public.
    if (path.startsWith('/page/')) continue;
    routes[path] = ((await errorOf(path)).match(/\b(GET|POST)\b/g) ?? []).join(' ');
  }
  return routes;
}
