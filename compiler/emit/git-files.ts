/** The settings of git for generated/. They are in that folder, because the files at the top belong to the user. */
export const GIT_FILES: ReadonlyMap<string, string> = new Map([
  [
    '.gitattributes',
    `# Compiled from cluster.yaml. The machines need LF, and GitHub folds the files that need no review.
* text=auto eol=lf
/cluster.json linguist-generated
/digests.txt linguist-generated
/hosts/*/run/bin/* linguist-generated
/hosts/*/conf/haproxy/*.lua linguist-generated
/hosts/*/conf/grafana/dashboards/*.json linguist-generated
/monitoring/*.json linguist-generated
`,
  ],
  [
    '.gitignore',
    `# Compiled from cluster.yaml. Many global ignore files list .env or bin/, but a deploy needs them.
!*/
!*.env
`,
  ],
]);
