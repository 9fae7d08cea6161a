/** What a file that was given as a database may be instead. */
export interface FileForm {
  readonly name: string;
  /** In hex. */
  readonly magic: string;
  readonly offset?: number;
  /** The command that leads towards the database. */
  readonly tool: string;
  readonly isEncrypted?: true;
}

const hex = (text: string): string => Buffer.from(text).toString('hex');

const FORMS = [
  { name: 'gzip', magic: '1f8b', tool: 'gunzip' },
  { name: 'zstd', magic: '28b52ffd', tool: 'unzstd' },
  // pzstd begins with a skippable frame.
  { name: 'zstd', magic: '502a4d18', tool: 'unzstd' },
  { name: 'zip', magic: '504b0304', tool: 'unzip' },
  { name: 'tar', magic: hex('ustar'), offset: 257, tool: 'tar -xf' },
  { name: 'xz', magic: 'fd377a585a00', tool: 'unxz' },
  { name: 'bzip2', magic: hex('BZh'), tool: 'bunzip2' },
  { name: 'lz4', magic: '04224d18', tool: 'unlz4' },
  { name: '7z', magic: '377abcaf271c', tool: '7z x' },
  { name: 'age', magic: hex('age-encryption.org/'), tool: 'age -d', isEncrypted: true },
  { name: 'age', magic: hex('-----BEGIN AGE '), tool: 'age -d', isEncrypted: true },
  { name: 'PGP', magic: hex('-----BEGIN PGP MESSAGE'), tool: 'gpg -d', isEncrypted: true },
  { name: 'OpenSSL', magic: hex('Salted__'), tool: 'openssl enc -d', isEncrypted: true },
] as const satisfies readonly FileForm[];

/** How much of a file's start identifies its form. */
export const FORM_BYTES = 512;

export function formOf(start: Buffer): (FileForm & (typeof FORMS)[number]) | undefined {
  return FORMS.find(
    ({ magic, offset = 0 }: FileForm) =>
      start.toString('hex', offset, offset + magic.length / 2) === magic,
  );
}

/** Says what a file is, given that it is not a database. */
export function explainNotBbolt(start: Buffer): string {
  if (start.length === 0) return 'the file is empty';
  const form = formOf(start);
  if (form === undefined) return 'the file is not a bbolt database';
  return form.isEncrypted
    ? `the file is encrypted with ${form.name}: decrypt it with \`${form.tool}\` first`
    : `the file is packed with ${form.name}: unpack it with \`${form.tool}\` first`;
}
