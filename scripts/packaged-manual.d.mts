export function adaptManual(copy: string): void;
