/** `src/cli/main.ts`, which bundle.ts turns into a function. */
declare module 'etcd-syncer:main' {
  export function main(): Promise<void>;
}
