import type { Command } from 'commander';
import { COMMIT, VERSION } from '../base/version.ts';
import { acceptOptions } from './options/command-options.ts';

export function versionCommand(parent: Command): void {
  acceptOptions(parent.command('version')).action(() => {
    const { versions, platform, arch } = process;
    process.stdout.write(
      `etcd-syncer ${VERSION} (Node.js ${versions.node}, ${platform} ${arch}), commit ${COMMIT}\n`,
    );
  });
}
