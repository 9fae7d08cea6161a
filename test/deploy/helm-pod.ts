import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type LoadedConfig, loadSettings } from '../../src/config/load.ts';
import { portOf } from '../../src/config/virtual-urls.ts';
import { containerOf, find, type Resource, temporaryFolder } from './helm.ts';

/** The configuration that one pod of a release receives. */
export interface Pod {
  /** The lines of the configuration file. */
  readonly file: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
}

export function podOf(all: readonly Resource[], ordinal = 0, set?: string): Pod {
  const text = find(all, 'ConfigMap', set).data?.['config.yaml'] ?? '';
  const variables: Record<string, string> = {};
  for (const { name, value } of containerOf(all, set).env) {
    // The keys of passwordsSecret are optional, and a correct secret has one for each side with a user.
    const side = /_(SOURCE|DEST)_PASSWORD$/.exec(name)?.[1];
    if (side !== undefined && !text.includes(`${side.toLowerCase()}-user:`)) continue;
    const resolved =
      name === 'POD_NAME' ? `east-etcd-syncer-${ordinal}` : (value ?? 'from-a-secret');
    // The kubelet expands only variables that are defined earlier.
    variables[name] = resolved.replaceAll(
      /\$\((\w+)\)/g,
      (whole, used) => variables[used] ?? whole,
    );
  }
  return { file: text.trimEnd().split('\n'), variables };
}

/** Loads the configuration as the program does in the pod. */
export function loadPod({ file, variables }: Pod): LoadedConfig & {
  readonly environment: NodeJS.ProcessEnv;
} {
  expect(variables.ETCD_SYNCER_CONFIG).toBe('/config/config.yaml');
  const path = join(temporaryFolder(), 'config.yaml');
  writeFileSync(path, file.join('\n'));
  const environment = { ...variables, ETCD_SYNCER_CONFIG: path };
  return { ...loadSettings({}, environment), environment };
}

/**
 * The ports of the program's virtual members, in ascending order. With a manual standby, the chart
 * opens those for a switchover only if its values ask for them.
 */
export function virtualPortsOf(pod: Pod): number[] {
  const { managesStandby, standbyListenPeerUrls, switchoverListenPeerUrls } = loadPod(pod).config;
  const switches = managesStandby || pod.file.includes('switchover-listen-peer-urls:');
  const urls = [...standbyListenPeerUrls, ...(switches ? switchoverListenPeerUrls : [])];
  return urls.map(portOf).sort((a, b) => a - b);
}
