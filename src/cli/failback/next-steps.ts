import { isDeepStrictEqual } from 'node:util';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { type LoadedConfig, passwordVariable, type Setting } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { DROP_IN_FOLDER, PACKAGED_CONFIG } from '../../config/systemd.ts';
import type { ReverseFiles } from '../../mirror/failback/reverse-files.ts';
import { reverseOptions } from '../../mirror/failback/reverse-options.ts';

/* Tells the operator how to start the reverse direction, if no running etcd-syncer has done so. */

/** The options that the chart derives from values of its own, and logins, which may be secret. */
const CONNECTION_OPTION = /^(source|dest)-(endpoints|cacert|cert|key|user|password-file)$/;
export const MOVE_BACK =
  'To move the primary back, stop its clients and run `etcd-syncer promote`. Another `etcd-syncer failback` then restores the original direction.';
export const LAST_STEPS = [
  'Once the standby has caught up, run `etcd-syncer check`.',
  "If clients remember revisions, raise the standby's with `etcd-syncer lift`.",
  MOVE_BACK,
];

/** @param files undefined unless a running etcd-syncer needs the reverse configuration */
export function nextSteps(
  loaded: LoadedConfig,
  files: ReverseFiles | undefined,
  environment: NodeJS.ProcessEnv,
): readonly string[] {
  if (files === undefined)
    return [
      'Start etcd-syncer with its usual options. If it is running, it continues by itself.',
      ...LAST_STEPS,
    ];
  const isInPod = environment.KUBERNETES_SERVICE_HOST !== undefined;
  const steps = isInPod ? kubernetesSteps(loaded, files) : hostSteps(loaded, files, environment);
  return [...steps, ...LAST_STEPS];
}

function hostSteps(loaded: LoadedConfig, files: ReverseFiles, environment: NodeJS.ProcessEnv) {
  const { config: file, systemd_drop_in: dropIn } = files;
  const variables = changedSettings(loaded).filter(({ origin }) => origin === 'variable');
  const hasPasswords =
    passwordVariable('source', environment) ?? passwordVariable('dest', environment);
  const start =
    loaded.config.config === PACKAGED_CONFIG
      ? listOf('Restart the service with the reverse configuration:', [
          `install --backup=numbered -m 644 ${shellQuote(file)} ${PACKAGED_CONFIG}`,
          dropIn !== undefined &&
            `install -D -m 644 -t ${DROP_IN_FOLDER} ${shellQuote(dropIn)} && systemctl daemon-reload`,
          'systemctl enable etcd-syncer && systemctl restart etcd-syncer',
        ])
      : listOf('Stop etcd-syncer if it is running, and start it with the reverse configuration:', [
          `export ETCD_SYNCER_CONFIG=${shellQuote(file)}`,
          'etcd-syncer run',
        ]);
  return [
    variables.length > 0 &&
      `Unset ${variables.map(({ from }) => from).join(', ')}: variables override the reverse configuration.`,
    hasPasswords !== undefined &&
      'Swap the values of ETCD_SYNCER_SOURCE_PASSWORD and ETCD_SYNCER_DEST_PASSWORD.',
    start,
    loaded.config.ha &&
      'On each other instance, run `etcd-syncer failback` too. It only writes the reverse configuration for that instance.',
  ].filter(step => step !== false);
}

function kubernetesSteps(loaded: LoadedConfig, files: ReverseFiles): readonly string[] {
  const { sourceEndpoints, destEndpoints, source } = loaded.config;
  const options = changedSettings(loaded).filter(
    ({ option }) => !CONNECTION_OPTION.test(option.flag),
  );
  return [
    listOf(`Change the Helm values. With plain manifests, take the options from ${files.config}.`, [
      `source: ${JSON.stringify(destEndpoints)}`,
      `destination: ${JSON.stringify(sourceEndpoints)}`,
      ...options.map(({ option, value }) =>
        isDeepStrictEqual(value, option.default)
          ? `remove config.${option.flag}`
          : `config.${option.flag}: ${JSON.stringify(value)}`,
      ),
      'swap tls.source with tls.destination, config.source-user with config.dest-user, and the two passwords',
      source === 'raft' &&
        "make tls.peer, advertise and networkPolicy.members suit the promoted cluster's members",
    ]),
    'Run `helm upgrade` or `kubectl apply -k`, then delete the pods so that they all restart. Keep their volumes, which hold the saved data.',
  ];
}

/** Returns the settings that differ in the reverse direction, with their new values. */
function changedSettings({ config, settings }: LoadedConfig): readonly Setting[] {
  const reversed: Partial<Config> = reverseOptions(config);
  return settings
    .filter(({ name, value }) => name in reversed && !isDeepStrictEqual(value, reversed[name]))
    .map(setting => ({ ...setting, value: reversed[setting.name] }));
}

function listOf(heading: string, items: readonly (string | false)[]): string {
  return [heading, ...items.filter(item => item !== false)].join('\n  ');
}
