/** `src/cli/main.ts`, which bundle.ts turns into a function. */
declare module 'etcd-syncer:main' {
  export function main(): Promise<void>;
}

/** Likewise, `src/history/record/base-process.ts`. */
declare module 'etcd-syncer:base-process' {
  export function main(): Promise<void>;
}
