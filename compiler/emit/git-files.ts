/** The Finder of macOS and the Explorer of Windows leave these files in the folders that they show. */
const FILE_BROWSER_FILES: readonly string[] = ['.DS_Store', 'Thumbs.db', 'desktop.ini'];

/** @param path a name, or a path with slashes */
export const isFileBrowserFile = (path: string): boolean =>
  FILE_BROWSER_FILES.includes(path.replace(/.*\//s, ''));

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
# The Finder and the Explorer leave these.
${FILE_BROWSER_FILES.join('\n')}
`,
  ],
]);
