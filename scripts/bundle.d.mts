export function bundle(folder: string, main?: string): Promise<string>;
export function licenseOf(folder: string): string;
export const LICENSE_SEPARATOR: string;
