// Runs the Helm chart in real pods. See docs/internals/testing.md.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'yaml';
import { commitOf } from '../../../scripts/commit.mjs';
import released from '../../../testdata/surface.json' with { type: 'json' };
import { runCommandBytes } from '../../kit/run-command.ts';
import type { Drill, DrillOptions } from '../findings.ts';
import { Cluster } from './cluster.ts';
import { BASE_DESCRIPTION, ImageBuilder, NODE_IMAGE } from './images.ts';
import { canCreateMachine, Machine } from './machine.ts';
import type { Build } from './release.ts';
import { runScenario, SCENARIOS } from './scenario.ts';
import { missingPrograms } from './tools.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** The last release that has been recorded. */
const PREVIOUS_COMMIT = released.commit;

export const pods: Drill = {
  name: 'pods',
  about: 'the image and the Helm chart under a real kubelet: both modes, from install to failback',
  missingTools() {
    const needs = {
      'root for namespaces and cgroups': canCreateMachine(),
      'debootstrap or NODE_IMAGE': NODE_IMAGE !== undefined || existsSync('/usr/sbin/debootstrap'),
      [`the commit ${PREVIOUS_COMMIT} in Git`]:
        spawnSync('git', ['cat-file', '-e', PREVIOUS_COMMIT], { cwd: ROOT }).status === 0,
    };
    const unmet = Object.entries(needs).flatMap(([need, isMet]) => (isMet ? [] : [need]));
    return [...missingPrograms(), ...unmet];
  },
  async run(options, findings) {
    findings.figure('base image', BASE_DESCRIPTION);
    await using machine = await Machine.create();
    console.error(`  building the images on ${BASE_DESCRIPTION}`);
    const { archives, ...builds } = await buildImages(machine.dir, options);
    console.error('  starting the node');
    const cluster = await Cluster.start(machine, options.source, archives);
    const versions = '{..kubeletVersion}, {..containerRuntimeVersion}';
    findings.figure('node', await cluster.kubectl(['get', 'nodes', `-o=jsonpath=${versions}`]));
    for (const scenario of SCENARIOS)
      await findings.part(scenario.name, () =>
        runScenario(cluster, scenario, builds, options, findings),
      );
    findings.none("crashes of the node's daemons", machine.crashes);
  },
};

async function buildImages(
  dir: string,
  { source, destination }: Pick<DrillOptions, 'source' | 'destination'>,
): Promise<{ current: Build; previous: Build; archives: string[] }> {
  const builder = await ImageBuilder.create(join(dir, 'images'));
  const build = async (name: string, tree: string, commit: string): Promise<Build> => {
    const chart = join(tree, 'deploy/helm/etcd-syncer');
    const { appVersion } = parse(await readFile(join(chart, 'Chart.yaml'), 'utf8'));
    const repository = `registry.example/${name}/etcd-syncer`;
    await builder.buildProgram(`${repository}:${appVersion}`, tree, commit);
    return { chart, repository, commit };
  };
  await builder.buildSandbox();
  await builder.buildEtcd(source);
  await builder.buildEtcd(destination);
  const current = await build('current', ROOT, commitOf(ROOT));
  const previous = await build('previous', await checkOutPrevious(dir), PREVIOUS_COMMIT);
  return { current, previous, archives: [...builder.archives.values()] };
}

async function checkOutPrevious(dir: string): Promise<string> {
  const tree = join(dir, 'previous');
  await mkdir(tree);
  const archive = await runCommandBytes('git', ['archive', PREVIOUS_COMMIT], { cwd: ROOT });
  await runCommandBytes('tar', ['--extract'], { cwd: tree, input: archive });
  return tree;
}
