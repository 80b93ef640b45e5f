const invisible = /\p{Cc}|[\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu;

/** Replaces characters that could move the cursor, change colours or reverse the reading order of a terminal. */
export function replaceControlCharacters(text: string): string {
  return text.replaceAll('\t', ' ').replaceAll(invisible, '\ufffd');
}

/** Masks the password in `user:password@server`, also without a scheme. `name:tag@sha256:…` is an image. */
export const maskUrlPasswords = (text: string): string =>
  text.replaceAll(/(?<=[\w$]:)(?!\/\/)[^\s:@`]+(?=@(?!sha\d)[\w[])/g, '***');
