import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder } from '../../../../kit/binaries.ts';
import { withBuildLock } from '../../../../kit/build-lock.ts';
import { findProgram } from '../../../../kit/find-program.ts';
import { runCommand } from '../../../../kit/run-command.ts';

/** The latest release of each minor version. */
export const ZOOKEEPER_RELEASES = ['3.5.10', '3.6.4', '3.7.2', '3.8.6', '3.9.6'] as const;
export const NEWEST_ZOOKEEPER = '3.9.6';

export const JAVA = findProgram('JAVA_BIN', ['java']);

/** The server's extra dependencies. Without the first two it exits with NoClassDefFoundError. */
const SERVER_DEPENDENCIES = [
  ['io.dropwizard.metrics', 'metrics-core', '4.1.12.1'],
  ['org.xerial.snappy', 'snappy-java', '1.1.10.5'],
  ['org.slf4j', 'slf4j-api', '2.0.13'],
  ['org.slf4j', 'slf4j-simple', '2.0.13'],
];

/**
 * The reason why ZooKeeper tests cannot run, or undefined if the jars are cached or can be fetched.
 */
export function whyNoZooKeeper(version: string): string | undefined {
  if (JAVA === undefined) return 'no java on the PATH or in JAVA_BIN';
  if (existsSync(folderOf(version)) || findProgram('MVN_BIN', ['mvn']) !== undefined)
    return undefined;
  return `no mvn to get ZooKeeper ${version} with`;
}

/**
 * Returns the directory with a release's jars, fetching them from Maven Central if they are not
 * cached.
 */
export async function zooKeeperJars(version: string): Promise<string> {
  return await jarsIn(folderOf(version), [
    ['org.apache.zookeeper', 'zookeeper', version],
    ...SERVER_DEPENDENCIES,
  ]);
}

/** Uses ZooKeeper's own client, so that the project's codecs are not checked against themselves. */
const CLIENT = fileURLToPath(new URL('Client.java', import.meta.url));

/**
 * Returns the directory with a Java file compiled against these jars. It is cached because
 * compiling takes longer than most tests.
 */
export async function clientClasses(jars: string, source: string = CLIENT): Promise<string> {
  const hash = createHash('sha256').update(`${JAVA}\n`).update(readFileSync(source)).digest('hex');
  const folder = `${jars}-client-${hash.slice(0, 16)}`;
  if (existsSync(folder)) return folder;
  return await withBuildLock(`${folder}.lock`, async () => {
    if (existsSync(folder)) return folder;
    const workDir = await mkdtemp(`${folder}-making-`);
    const compiler = ['-m', 'jdk.compiler/com.sun.tools.javac.Main', '-proc:none'];
    const path = (await readdir(jars)).map(name => join(jars, name)).join(delimiter);
    await runCommand(JAVA ?? 'java', [...compiler, '-cp', path, '-d', workDir, source]);
    await rename(workDir, folder);
    return folder;
  });
}

const DUBBO = '2.7.23';
/** The versions that Dubbo was built with. Later ones lack methods that it calls. */
const PINNED = [
  ...['api', 'context', 'core', 'grpclb', 'netty', 'protobuf', 'protobuf-lite', 'stub'].map(
    name => ['io.grpc', `grpc-${name}`, '1.41.0'] as const,
  ),
  ...[
    ...['buffer', 'codec', 'codec-http', 'codec-http2', 'codec-socks', 'common', 'handler'],
    ...['handler-proxy', 'resolver', 'transport'],
  ].map(name => ['io.netty', `netty-${name}`, '4.1.66.Final'] as const),
];

/** Returns the directory with Dubbo and its registry plugins, as an application would use them. */
export async function dubboJars(): Promise<string> {
  const parts = ['registry-etcd3', 'registry-zookeeper', 'registry-default', 'rpc-dubbo'];
  const dependencies = parts.map(name => ['org.apache.dubbo', `dubbo-${name}`, DUBBO] as const);
  const zooKeeper = ['org.apache.zookeeper', 'zookeeper', '3.6.4'] as const;
  const folder = join(dirname(cacheFolder()), 'dubbo', DUBBO);
  return await jarsIn(folder, [zooKeeper, ...SERVER_DEPENDENCIES, ...dependencies], PINNED);
}

/** Group, name, version. */
type Artifact = readonly string[];

/** Returns the folder, after filling it from Maven Central unless it exists. */
export async function jarsIn(
  folder: string,
  dependencies: readonly Artifact[],
  pinned: readonly Artifact[] = [],
): Promise<string> {
  if (existsSync(folder)) return folder;
  return await withBuildLock(`${folder}.lock`, async () => {
    if (existsSync(folder)) return folder;
    await mkdir(dirname(folder), { recursive: true });
    const workDir = await mkdtemp(`${folder}-making-`);
    try {
      await writeFile(join(workDir, 'pom.xml'), pomOf(dependencies, pinned));
      const args = [`-DoutputDirectory=${join(workDir, 'jars')}`, 'dependency:copy-dependencies'];
      const maven = findProgram('MVN_BIN', ['mvn']) ?? 'mvn';
      await runCommand(maven, ['-q', '-B', ...args], { cwd: workDir });
      await rename(join(workDir, 'jars'), folder);
    } finally {
      await rm(workDir, { recursive: true, force: true });
    }
    return folder;
  });
}

function folderOf(version: string): string {
  return join(dirname(cacheFolder()), 'zookeeper', version);
}

/** Logback would log to stdout, where the test client prints its results. */
const NO_LOGBACK =
  '<exclusions><exclusion><groupId>ch.qos.logback</groupId><artifactId>*</artifactId></exclusion></exclusions>';

function pomOf(dependencies: readonly Artifact[], pinned: readonly Artifact[]): string {
  const listed = (artifacts: readonly Artifact[]): string =>
    artifacts
      .map(
        ([group, artifact, version]) =>
          `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>${NO_LOGBACK}</dependency>`,
      )
      .join('\n');
  return `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>test</groupId><artifactId>test</artifactId><version>1</version><packaging>pom</packaging>
<dependencyManagement><dependencies>${listed(pinned)}</dependencies></dependencyManagement>
<dependencies>${listed(dependencies)}</dependencies></project>`;
}
