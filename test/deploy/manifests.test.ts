import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { modeOf } from '../../src/cli/modes.ts';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import {
  DEFAULT_VARIABLES,
  loadConfig,
  loadSettings,
  unknownVariables,
} from '../../src/config/load.ts';
import type { Option } from '../../src/config/option.ts';
import { environmentName, OPTIONS } from '../../src/config/options.ts';
import { optionWarnings } from '../../src/config/warnings.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { DEPLOY_FILES, ROOT, readText, readYaml } from './files.ts';

const OPTION_LIST: readonly Option[] = Object.values(OPTIONS);
const RUN_FLAGS = OPTION_LIST.filter(({ commands }) => commands.includes('run')).map(
  ({ flag }) => flag,
);
const ENVIRONMENT = [
  ...OPTION_LIST.map(({ flag }) => environmentName(flag)),
  ...Object.values(DEFAULT_VARIABLES),
  // Passwords have variables, but no flags of their own.
  'ETCD_SYNCER_SOURCE_PASSWORD',
  'ETCD_SYNCER_DEST_PASSWORD',
];
/** Helm templates are tested in their rendered form, in helm.test.ts. */
const plainFiles = DEPLOY_FILES.filter(path => !path.includes('/templates/'));
const yamlFiles = plainFiles.filter(path => path.endsWith('.yaml'));

describe('every file', () => {
  test('is of a type that these tests cover', () => {
    const known = /\.(yaml|json|service|timer|conf|sh|md)$|^Dockerfile(\.dockerignore)?$/;
    expect(plainFiles.filter(path => !known.test(basename(path)))).toEqual([]);
  });

  test.each(yamlFiles)('%s is YAML', path => expect(readYaml(path)).not.toEqual([]));

  // The playbook's flags are those of `init`, to which guides/many-clusters passes them.
  const runFiles = DEPLOY_FILES.filter(path => !path.includes('/ansible/'));
  test.each(runFiles)('%s uses only existing `run` flags and environment variables', path => {
    const text = readText(path);
    // Only flags after `run` or in argument lists are checked, and only in the form --name=value,
    // which the flags of other programs do not use here.
    for (const [, line = ''] of text.matchAll(/^(?:ExecStart=.*? run |\s+- (?=--))(.*)$/gm)) {
      for (const [, flag] of line.matchAll(/--([a-z-]+)=/g)) expect(RUN_FLAGS).toContain(flag);
    }
    for (const [name] of text.matchAll(/\bETCD_SYNCER_[A-Z_]+/g))
      expect(ENVIRONMENT).toContain(name);
  });

  test.each(yamlFiles.filter(path => basename(path) === 'config.yaml'))(
    '%s loads as a configuration file',
    path => {
      const config = loadConfig({ config: join(ROOT, path) }, {});
      expect(config.destEndpoints.length).toBeGreaterThan(0);
      expect(
        Object.keys(parse(readText(path)) as object).filter(name => !RUN_FLAGS.includes(name)),
      ).toEqual([]);
    },
  );
});

describe('the image', () => {
  const lines = readText('deploy/Dockerfile').replaceAll('\\\n', ' ').split('\n');
  const stages = lines
    .join('\n')
    .split(/^FROM /m)
    .slice(1);
  const [build = '', final = ''] = stages;
  const { scripts, bin } = JSON.parse(readText('package.json')) as {
    readonly scripts: Readonly<Record<string, string>>;
    readonly bin: Readonly<Record<string, string>>;
  };
  const copied = [...build.matchAll(/^COPY (.+) \S+$/gm)].flatMap(([, from = '']) =>
    from.split(' '),
  );
  const allowed = readText('deploy/Dockerfile.dockerignore')
    .split('\n')
    .filter(line => line.startsWith('!'))
    .map(line => line.slice(1));

  test('the build stage copies every file that the build script needs', () => {
    const named = scripts.build?.match(/\S+\.(?:json|mjs)/g) ?? [];
    expect(named).toHaveLength(1);
    expect(copied).toEqual(
      expect.arrayContaining([
        ...named,
        'tsconfig.json',
        'package.json',
        'package-lock.json',
        '.npmrc',
        'src',
      ]),
    );
    for (const path of copied) expect(existsSync(join(ROOT, path)), path).toBe(true);
  });

  test('the ignore file allows exactly the files that are copied', () => {
    const own = [...final.matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, from = '']) =>
      from.split(' '),
    );
    expect(allowed.toSorted()).toEqual([...copied, ...own].toSorted());
    expect(readText('deploy/Dockerfile.dockerignore')).toMatch(/^\*\*$/m);
  });

  test("runs package.json's program without a shell, as a non-root user", () => {
    const program = bin['etcd-syncer'] ?? '';
    expect(final).toContain(`ENTRYPOINT ["node", "/app/${program}"]`);
    for (const path of [dirname(dirname(program)), 'node_modules', 'package.json']) {
      expect(final).toContain(`COPY --from=build /build/${path} `);
    }
    for (const line of lines.filter(line => /^\s*(RUN|CMD|ENTRYPOINT) /.test(line))) {
      expect(line).toMatch(/^\s*\w+ \[.*\]$/);
    }
    expect(final).toMatch(/^USER [1-9]\d*:[1-9]\d*$/m);
  });

  test('has no HEALTHCHECK, which could not see the flags of `run`', () => {
    expect(final).not.toMatch(/^HEALTHCHECK /m);
  });

  test('dependencies come from the lock file, on a Node.js that package.json accepts', () => {
    expect(build).toContain('"npm", "ci"');
    const major = /^ARG NODE_IMAGE=node:(\d+)/m.exec(lines.join('\n'))?.[1];
    expect(Number(major)).toBeGreaterThanOrEqual(20);
  });
});

describe('systemd', () => {
  const unit = readText('deploy/systemd/etcd-syncer.service');
  const drops = DEPLOY_FILES.filter(path => path.endsWith('.conf'))
    .map(readText)
    .join('\n');

  test('restarts after a failure, but not after a configuration error', () => {
    expect(unit).toMatch(/^Restart=on-failure$/m);
    expect(unit).toMatch(/^RestartPreventExitStatus=2$/m);
    expect(readText('src/cli/main.ts')).toContain('const EXIT_USAGE = 2;');
  });

  test.each([
    ['by default', {}, {}, '', true],
    ['unless a flag says otherwise', { afterPromote: 'false' }, {}, '', false],
    ['unless a variable says otherwise', {}, { ETCD_SYNCER_AFTER_PROMOTE: 'false' }, '', false],
    ['unless the file says otherwise', {}, {}, 'after-promote: false', false],
  ])('stays up after a promotion %s', (_, flags, variables, yaml, expected) => {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-unit-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const config = join(dir, 'config.yaml');
    writeFileSync(config, yaml);
    const ofUnit = [...unit.matchAll(/^Environment=(\w+)=(.*)$/gm)].map(match => match.slice(1));
    const environment = { ...Object.fromEntries(ofUnit), ...variables };
    expect(loadConfig({ ...flags, config }, environment).afterPromote).toBe(expected);
    expect(unknownVariables(environment)).toEqual([]);
  });

  test('every line is a section, a comment or a setting', () => {
    for (const line of `${unit}\n${drops}`.split('\n'))
      expect(line).toMatch(/^$|^#|^\[\w+\]$|^[A-Z]\w+=/);
  });

  test('the sandbox allows locking the data directory', () => {
    expect(unit).toMatch(/^RestrictAddressFamilies=.*\bAF_UNIX\b/m);
    expect(unit).not.toMatch(/^MemoryDenyWriteExecute=yes/m);
  });

  test('the sandbox lets the process that makes bases lower its priority', () => {
    // It is in the denied group @resources, and the last line that covers a call decides.
    expect(unit.match(/^SystemCallFilter=.*/gm)?.at(-1)).toBe('SystemCallFilter=setpriority');
  });

  test("commands run by hand find the service's data directory", () => {
    const { dataDir } = loadConfig({ config: join(ROOT, 'deploy/systemd/config.yaml') }, {});
    expect(unit).toContain(`StateDirectory=${basename(dataDir.path)}\n`);
    expect(dirname(dataDir.path)).toBe('/var/lib');
  });

  test("the gateway's sample matches its unit, and takes its keys from the drop-in", () => {
    const path = 'deploy/systemd/etcd-syncer-gateway.service';
    const lines = readText(`${path}.d/credentials.conf`).matchAll(/^Environment=(\w+)=(.*)$/gm);
    const environment = Object.fromEntries([...lines].map(match => match.slice(1)));
    const config = loadConfig({ config: join(ROOT, 'deploy/systemd/gateway.yaml') }, environment);
    expect(readText(path)).toContain(
      `--data-dir=${config.dataDir.path.replace('/var/lib', '%S')}\n`,
    );
    for (const key of [config.sourceKey, config.destKey])
      expect(key).toContain('/run/credentials/%n/');
  });

  test.each(['.service', '-gateway.service', '-kit.service', '-kit.timer'])(
    "the template of etcd-syncer%s differs only in its instance's paths",
    suffix => {
      const settingsOf = (name: string): string[] =>
        readText(`deploy/systemd/etcd-syncer${name}`).match(/^(?!#|Description=).+/gm) ?? [];
      const expected = settingsOf(suffix).map(line =>
        line
          .replace(/(%[St]\/|Directory=)etcd-syncer(-gateway)?/g, '$&@%i')
          .replace(/(?<=\/etc\/etcd-syncer\/)(config\.)?/, '%i.'),
      );
      expect(settingsOf(suffix.replace('.', '@.'))).toEqual(expected);
    },
  );

  test('every credential that is read is also loaded', () => {
    const used = [...drops.matchAll(/^Environment=\w+=\/run\/credentials\/%n\/(\S+)$/gm)].map(
      match => match[1],
    );
    expect(used).toHaveLength(8);
    for (const name of used) expect(drops).toContain(`LoadCredential=${name}:`);
  });
});

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Readonly<Record<string, unknown>>;
}

describe('kubernetes', () => {
  const folder = 'deploy/kubernetes/base';
  const { resources } = readYaml(`${folder}/kustomization.yaml`)[0] as {
    resources: readonly string[];
  };
  const all = resources.flatMap(name => readYaml(`${folder}/${name}`) as Resource[]);
  const set = all.find(({ kind }) => kind === 'StatefulSet');
  const spec = set?.spec as unknown as {
    replicas: number;
    serviceName: string;
    template: { spec: { containers: readonly Container[]; volumes: readonly { name: string }[] } };
    volumeClaimTemplates: readonly { metadata: { name: string } }[];
  };
  const [container] = spec.template.spec.containers as [Container];

  test('every file is part of a kustomization', () => {
    for (const name of ['base', 'monitoring']) {
      const [kustomization] = readYaml(`deploy/kubernetes/${name}/kustomization.yaml`) as [
        Kustomization,
      ];
      const named = [
        ...kustomization.resources,
        ...(kustomization.configMapGenerator ?? []).flatMap(({ files }) => files),
      ];
      for (const path of named)
        expect(existsSync(join(ROOT, 'deploy/kubernetes', name, path))).toBe(true);
      const present = DEPLOY_FILES.filter(path =>
        path.startsWith(`deploy/kubernetes/${name}/`),
      ).map(path => basename(path));
      expect(
        present.filter(path => path !== 'kustomization.yaml' && !named.includes(path)),
      ).toEqual([]);
    }
  });

  test('the pods have stable, distinct names and run as an HA pair', () => {
    expect(spec.replicas).toBe(2);
    expect(readText(`${folder}/config.yaml`)).toMatch(/^ha: true$/m);
    expect(JSON.stringify(set?.spec)).toContain('podAntiAffinity');
    const variables = new Map(container.env.map(({ name, value }) => [name, value ?? '']));
    expect(variables.get('ETCD_SYNCER_INSTANCE_NAME')).toBe('$(POD_NAME)');
    const peer = all.find(
      ({ kind, metadata }) => kind === 'Service' && metadata.name === spec.serviceName,
    );
    expect(peer?.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
    for (const name of ['INITIAL_ADVERTISE_PEER_URLS', 'INSTANCE_URL'])
      expect(variables.get(`ETCD_SYNCER_${name}`)).toContain(`//$(POD_NAME).${spec.serviceName}.`);
  });

  test('the configuration file supplies the options that neither the image nor the pod sets', () => {
    const image = [
      ...readText('deploy/Dockerfile').matchAll(/^(?:ENV| {4}) ?(ETCD_SYNCER_\w+)=(\S+)/gm),
    ];
    expect(image).toHaveLength(1);
    const path = join(ROOT, folder, 'config.yaml');
    const variables = Object.fromEntries([
      ...image.map(([, name = '', value]) => [name, value]),
      ...container.env.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]])),
      ['ETCD_SYNCER_CONFIG', path],
    ]) as NodeJS.ProcessEnv;
    const { httpListen, listenPeerUrls, dataDir } = loadConfig({}, variables);
    expect({ httpListen, listenPeerUrls, dataDir }).toEqual({
      httpListen: '0.0.0.0:9380',
      listenPeerUrls: ['https://0.0.0.0:2390'],
      dataDir: new DataDir('/data/etcd-syncer'),
    });
  });

  test('the program accepts the options of a pod without a warning', () => {
    const variables: Record<string, string> = { POD_NAME: 'etcd-syncer-0' };
    for (const { name, value } of container.env) {
      const expanded = value?.replaceAll(/\$\((\w+)\)/g, (_, used) => variables[used] ?? 'field');
      if (expanded !== undefined) variables[name] = expanded;
    }
    const loaded = loadSettings({ config: join(ROOT, folder, 'config.yaml') }, variables);
    refuseUnsafeOptions(loaded);
    modeOf(loaded.config).validateOptions(loaded.config);
    expect(optionWarnings(loaded, variables)).toEqual([]);
  });

  test('the overlay in the docs patches the intended variable', () => {
    const [, at = '', name] =
      /env\/(\d+)\/name\n\s+value: (\w+)/.exec(readText('deploy/kubernetes/README.md')) ?? [];
    expect(container.env[Number(at)]?.name).toBe(name);
    expect(name).toBe('ETCD_SYNCER_INITIAL_ADVERTISE_PEER_URLS');
  });

  test('variables refer only to variables defined before them', () => {
    const known = new Set<string>();
    for (const { name, value = '' } of container.env) {
      for (const [, used = ''] of value.matchAll(/\$\((\w+)\)/g)) expect(known).toContain(used);
      known.add(name);
    }
  });

  test('pods run with --ha and --after-promote, and protect as well as init does', () => {
    const config = loadConfig({ config: join(ROOT, folder, 'config.yaml') }, {});
    expect(config).toMatchObject({
      ha: true,
      afterPromote: true,
      mode: 'replica',
      historyRetention: 86_400,
      checkInterval: 86_400,
    });
  });

  test('services, probes and policies name only ports of the container', () => {
    const names = container.ports.map(({ name }) => name);
    const used = [...JSON.stringify(all).matchAll(/"(?:targetPort|port)":"(\w+)"/g)].map(
      match => match[1],
    );
    expect(used.length).toBeGreaterThan(4);
    for (const name of used) expect(names).toContain(name);
    const config = readText(`${folder}/config.yaml`);
    for (const { containerPort } of container.ports)
      expect(config).toContain(`0.0.0.0:${containerPort}`);
  });

  test('the probes use paths that are served', () => {
    const served = readText('src/server/http/health-routes.ts');
    for (const probe of [container.livenessProbe, container.readinessProbe]) {
      expect(served).toContain(`path: '${probe.httpGet.path.split('?')[0]}'`);
    }
    expect(container.livenessProbe.httpGet.path).toBe('/livez');
    expect(container.readinessProbe.httpGet.path).toBe('/readyz?promoted=ok');
  });

  test('every mount has a volume, and every configured file is in a mount', () => {
    const volumes = [...spec.template.spec.volumes.map(({ name }) => name)];
    volumes.push(...spec.volumeClaimTemplates.map(({ metadata }) => metadata.name));
    expect(container.volumeMounts.map(({ name }) => name).toSorted()).toEqual(volumes.toSorted());
    const mounts = container.volumeMounts.map(({ mountPath }) => mountPath);
    const files = [...readText(`${folder}/config.yaml`).matchAll(/: (\/\S+)$/gm)].map(
      match => match[1] ?? '',
    );
    expect(files).toHaveLength(13);
    for (const path of files) expect(mounts).toContain(dirname(path));
  });

  test("the heap limit is more than half of the service's memory, but leaves headroom", () => {
    const { value = '' } = container.env.find(({ name }) => name === 'NODE_OPTIONS') ?? {};
    const heapMiB = Number(/^--max-old-space-size=(\d+)$/.exec(value)?.[1]);
    const limitMiB = Number(/^(\d+)Mi$/.exec(container.resources.limits.memory)?.[1]);
    const historyMiB = 512;
    expect(heapMiB / (limitMiB - historyMiB)).toBe(0.625);
  });

  test('the root file system is read-only and the container is unprivileged', () => {
    expect(container.securityContext).toMatchObject({
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
    });
  });
});

interface Kustomization {
  readonly resources: readonly string[];
  readonly configMapGenerator?: readonly { readonly files: readonly string[] }[];
}

interface Container {
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly resources: { readonly limits: { readonly memory: string } };
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly livenessProbe: { readonly httpGet: { readonly path: string } };
  readonly readinessProbe: { readonly httpGet: { readonly path: string } };
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly securityContext: unknown;
}
