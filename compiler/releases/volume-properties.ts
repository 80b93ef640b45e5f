/** Properties of a storage volume on S3 (CloudConfigurationConstants.java); the FE refuses a volume with others. */
export const S3_VOLUME_PROPERTIES: readonly string[] = [
  'access_key',
  'secret_key',
  'region',
  'endpoint',
  'iam_role_arn',
  'external_id',
  'enable_ssl',
  'session_token',
  'sts.region',
  'sts.endpoint',
  'use_instance_profile',
  'use_aws_sdk_default_behavior',
  'use_web_identity_token_file',
  'enable_path_style_access',
  'enable_partitioned_prefix',
  'num_partitioned_prefix',
].map(name => `aws.s3.${name}`);

/** The first release whose sources this list does not cover. */
export const S3_PROPERTIES_KNOWN_UNTIL = '4.2.0';
