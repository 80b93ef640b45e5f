/** The parts of S3rver that tests use; it has no types of its own. */
declare module '@20minutes/s3rver' {
  interface Context {
    readonly headers: Readonly<Record<string, string | undefined>>;
    readonly method: string;
    readonly url: string;
    /** `/bucket/key` */
    readonly path: string;
    status: number;
  }
  export default class S3rver {
    constructor(options: {
      readonly address: string;
      readonly port: number;
      readonly directory: string;
      readonly silent: boolean;
      readonly configureBuckets: readonly { readonly name: string }[];
    });
    readonly middleware: ((context: Context, next: () => Promise<void>) => Promise<void>)[];
    run(): Promise<{ readonly port: number }>;
    readonly httpServer: import('node:http').Server;
    close(): Promise<void>;
  }
}

declare module '@20minutes/s3rver/lib/models/account.js' {
  interface Account {
    createKeyPair(accessKey: string, secretKey: string): void;
    revokeAccessKey(accessKey: string): void;
  }
  const accounts: { readonly DUMMY_ACCOUNT: Account };
  export default accounts;
}
