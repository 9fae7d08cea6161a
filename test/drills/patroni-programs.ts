import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { runCommand } from '../kit/run-command.ts';

const PATRONI = ['patroni[etcd3]==4.1.5', 'psycopg[binary]==3.3.10'];
/** A virtual environment that already has those packages. */
const VENV = process.env.PATRONI_VENV;
/** Debian installs the servers here, by major version, and not on the PATH. */
const DEBIAN = '/usr/lib/postgresql';

/** PostgreSQL refuses to run as root. */
const AS_POSTGRES =
  process.getuid?.() === 0
    ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups', '--']
    : [];

/**
 * Candidates for a Python that the postgres account can run. One in root's home directory is not
 * accessible to it.
 */
const PYTHONS = ['python3', '/usr/bin/python3'];

/** Lists the tools that `PatroniPrograms` needs and that are not installed. */
export function missingPatroniTools(): string[] {
  const missing: string[] = [];
  if (!runs('true')) missing.push('an account named postgres');
  if (postgresDir() === undefined) missing.push('PostgreSQL (Debian: postgresql)');
  if (python() === undefined) missing.push('Python with venv and pip (Debian: python3-venv)');
  return missing;
}

/** Patroni in a virtual environment, the system's PostgreSQL, and a folder for their data. */
export class PatroniPrograms {
  /** Owned by the account that the programs run as. */
  readonly dir: string;
  /** PostgreSQL's bin directory. */
  readonly postgres: string;

  private constructor(dir: string, postgres: string) {
    this.dir = dir;
    this.postgres = postgres;
  }

  static async install(): Promise<PatroniPrograms> {
    const [postgres, found] = [postgresDir(), python()];
    if (postgres === undefined || found === undefined) throw new Error('tools are missing');
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-patroni-'));
    const programs = new PatroniPrograms(dir, postgres);
    try {
      if (AS_POSTGRES.length > 0) await runCommand('chown', ['postgres:postgres', dir]);
      if (VENV !== undefined) return programs;
      await programs.run(found, ['-m', 'venv', join(dir, 'venv')]);
      await programs.run(programs.patroni('pip'), ['install', '--quiet', ...PATRONI]);
    } catch (error) {
      programs[Symbol.dispose]();
      throw error;
    }
    return programs;
  }

  /** The path of a program in the virtual environment. */
  patroni(name: string): string {
    return join(VENV ?? join(this.dir, 'venv'), 'bin', name);
  }

  /** Builds a command line that runs as the folder's owner. */
  command(program: string, args: readonly string[]): [string, string[]] {
    const [first = '', ...rest] = [...AS_POSTGRES, program, ...args];
    return [first, rest];
  }

  async run(program: string, args: readonly string[], timeoutMs = 300_000): Promise<string> {
    const options = { cwd: this.dir, env: this.environment, timeoutMs };
    return await runCommand(...this.command(program, args), options);
  }

  /** Omits variables that would point the programs to other servers. */
  get environment(): NodeJS.ProcessEnv {
    const kept = Object.entries(process.env).filter(([name]) => !/^(ETCD|PATRONI|PG)/.test(name));
    return { ...Object.fromEntries(kept), HOME: this.dir, LC_ALL: 'C.UTF-8' };
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

function postgresDir(): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).map(Number) : [];
  const debian = versions.sort((a, b) => b - a).map(version => join(DEBIAN, `${version}`, 'bin'));
  const dirs = [...debian, ...(process.env.PATH ?? '').split(delimiter)];
  return dirs.find(dir =>
    ['initdb', 'postgres', 'psql'].every(name => existsSync(join(dir, name))),
  );
}

function python(): string | undefined {
  return PYTHONS.find(program => runs(program, ['-c', 'import ensurepip, venv']));
}

function runs(program: string, args: readonly string[] = []): boolean {
  const [first = '', ...rest] = [...AS_POSTGRES, program, ...args];
  try {
    execFileSync(first, rest, { stdio: 'ignore', cwd: '/' });
    return true;
  } catch {
    return false;
  }
}
