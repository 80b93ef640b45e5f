/** Masks the password in `user:password@server`, also without a scheme. `name:tag@sha256:…` is an image. */
export const maskUrlPasswords = (text: string): string =>
  text.replaceAll(/(?<=[\w$]:)(?!\/\/)[^\s:@`]+(?=@(?!sha\d)[\w[])/g, '***');
