import type { Plugin } from 'esbuild';

export function bundle(folder: string, main?: string, plugins?: Plugin[]): Promise<string>;
export function licenseOf(folder: string): string;
export const LICENSE_SEPARATOR: string;
