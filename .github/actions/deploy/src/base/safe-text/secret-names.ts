import { holdsSecret } from '#compiler/rules/secret-detection.ts';

/** Every secret's name has one of these texts. Text without them skips the slower search. */
export const PART_OF_SECRET_NAME =
  /pass|pwd|secret|key|token|credential|[._]sk|\.sas\.|(?:access|client).?id|account.email|registry.url|jaas|user.info/i;

/**
 * Words that make a name that of a secret. They cover the lists in StarRocks' SqlCredentialRedactor, PrintableMap,
 * CredentialUtil and StorageVolume, and the logins of Kafka and Hadoop, which StarRocks passes on unread.
 */
const SECRET_WORDS = new RegExp(
  `(?:${[
    'passwo?r?d|passphrase|secret|token|credentials?|keytab',
    '(?:secret|access|shared|private|account|api|encryption)_?key(?:id)?',
    'secretid|access_id|oauth2_client_id|service_account_email|schema_registry_url',
    'azure_sas|jaas_config|auth_user_info|key_pem',
  ].join('|')})(?![a-z])`,
);

/** Source files, classes, and settings that only say something about a secret, such as `oauth2_token_server_url`. */
const ABOUT_A_SECRET =
  /^(?:enable|com|org|java)_|_(?:java|cpp|cc|h|exception|error|provider|file|path|server_url|endpoint|type|count|num|size|ms|s|sec|seconds?)$/;

/** Whether the value after this name in a node's text is a secret. The name may have dots, hyphens or capitals. */
export function isSecretName(written: string): boolean {
  if (!PART_OF_SECRET_NAME.test(written)) return false;

  const name = written.replaceAll(/[.-]|(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();
  return holdsSecret(name, '') || (SECRET_WORDS.test(name) && !ABOUT_A_SECRET.test(name));
}
