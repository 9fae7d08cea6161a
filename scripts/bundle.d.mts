export function bundle(folder: string, main?: string): Promise<string>;
