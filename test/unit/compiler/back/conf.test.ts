import { describe, expect, it } from 'vitest';
import { renderBeConf, renderFeConf } from '#compiler/emit/conf.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import { isFeDefault } from '#compiler/releases/known-settings.ts';
import { cluster } from './sample.ts';

const keysOf = (text: string): string[] =>
  [...text.matchAll(/^([A-Za-z_]+) = /gm)].map(match => match[1] ?? '');

/** What the entrypoint exports from the env file; STARROCKS_HOME and LOG_DIR come from StarRocks' own start script. */
const exported = (env: string): string[] =>
  [...env.matchAll(/^([A-Z][A-Z0-9_]*)=/gm)].map(match => match[1] ?? '');

describe('the generated fe.conf and be.conf', () => {
  it('are identical on all hosts, because host values come from the env files', () => {
    const { files } = emitCluster(cluster());
    const of = (address: string, path: string) => files.get(`hosts/${address}/${path}`)?.text;
    for (const path of ['conf/fe/fe.conf', 'conf/be/be.conf'])
      expect(of('192.168.1.11', path)).toBe(of('192.168.1.10', path));
  });

  it.each([
    ['fe.conf', 'conf/fe/fe.conf', 'starrocks-fe.env'],
    ['be.conf', 'conf/be/be.conf', 'starrocks-be.env'],
  ])(
    '%s uses only variables that are defined at startup, since StarRocks exits on an undefined one',
    (_name, conf, env) => {
      const { files } = emitCluster(cluster());
      const text = files.get(`hosts/192.168.1.10/${conf}`)?.text ?? '';
      const there = exported(files.get(`hosts/192.168.1.10/${env}`)?.text ?? '');
      const used = [...text.replace(/^#.*$/gm, '').matchAll(/\$\{([A-Z_]+)\}/g)].map(
        match => match[1] ?? '',
      );
      expect(used.length).toBeGreaterThan(5);
      expect(used.filter(name => ![...there, 'STARROCKS_HOME', 'LOG_DIR'].includes(name))).toEqual(
        [],
      );
    },
  );

  it('fe.conf binds to the address of the host and takes its ports', () => {
    expect(renderFeConf({})).toContain(
      '\npriority_networks = ${HOST_IP}/32\nhttp_port = ${HTTP_PORT}\n',
    );
    expect(renderFeConf({})).toContain('\nmeta_dir = ${STARROCKS_HOME}/meta\n');
    expect(renderFeConf({})).toContain('-Xmx${FE_HEAP_MIB}m ');
  });

  it('be.conf takes its storage folders and memory limit from variables', () => {
    expect(renderBeConf({})).toContain(
      '\nstorage_root_path = ${BE_STORAGE_ROOT_PATH}\nmem_limit = ${BE_MEM_LIMIT}\n',
    );
  });

  it('keep no log for a shorter time than StarRocks does', () => {
    const ages = [...renderFeConf({}).matchAll(/^(\w+_delete_age) = (.*)$/gm)];
    expect(ages.map(([, name]) => name)).toContain('audit_log_delete_age');
    for (const [, name = '', age] of ages)
      expect(isFeDefault(name, age ?? '', '4.1.8'), name).toBe(true);
  });

  it.each([
    ['4.0.3', {}, true, 10],
    ['4.0.2', {}, false, 2],
    ['4.1.8', { sys_log_delete_age: '14d' }, false, 2],
    ['4.1.8', { audit_log_delete_age: '365d' }, false, 10],
  ])(
    'of %s with %j delete old logs on a full disk: %s, and keep %i audit files a day',
    (release, own, cleans, files) => {
      const conf = renderFeConf(own, null, release);
      expect(conf).toContain(`\naudit_log_roll_num = ${files}\n`);
      expect(conf.includes('log_cleaner_disk_util_based_enable = true')).toBe(cleans);
    },
  );

  it('limit the size and number of all log files that StarRocks writes', () => {
    for (const log of ['sys', 'dump', 'internal', 'big_query']) {
      expect(renderFeConf({})).toContain(`\n${log}_log_roll_num = 10\n`);
      expect(renderFeConf({})).toContain(`\n${log}_log_delete_age = 7d\n`);
    }
    expect(renderFeConf({})).toContain(
      '\nlog_roll_size_mb = 256\nprofile_log_roll_size_mb = 256\n',
    );
    expect(renderFeConf({})).toContain(
      '\nsys_log_enable_compress = true\naudit_log_enable_compress = true\n',
    );
    expect(renderFeConf({})).toContain('filecount=5,filesize=50M');
    expect(renderBeConf({})).toContain(
      '\nsys_log_roll_mode = SIZE-MB-512\nsys_log_roll_num = 10\n',
    );
  });

  it('set sys_log_to_console = false, so that SQL statements do not fill the container log', () => {
    expect(renderFeConf({})).toContain('\nsys_log_to_console = false\n');
  });

  it('keep spilled data on the first storage disk, outside of the tablets', () => {
    const [first] = emitCluster(cluster()).clusterJson.hosts[0]?.be[0]?.folders ?? [];
    const [, folder = ''] = /\nspill_local_storage_dir = (.*)\n/.exec(renderBeConf({})) ?? [];
    expect(first?.use).toBe('storage');
    expect(folder.replace('${STARROCKS_HOME}', '/opt/starrocks/be')).toBe(
      `${first?.container}/spill`,
    );
  });

  it("give the BE's JVM the --add-opens options for UDFs and data lakes, under the key that its release reads", () => {
    const opened =
      '"--add-opens=java.base/java.util=ALL-UNNAMED --add-opens=java.base/java.nio=ALL-UNNAMED --add-opens=java.base/sun.nio.ch=ALL-UNNAMED"';
    const javaOf = (release: string) =>
      /^(JAVA_\w+) = (.*)$/m.exec(renderBeConf({}, '', release))?.slice(1);
    expect(javaOf('3.4.10')).toEqual(['JAVA_OPTS_FOR_JDK_9_AND_LATER', opened]);
    expect(['3.5.20', '4.1.8'].map(javaOf)).toEqual([
      ['JAVA_OPTS', opened],
      ['JAVA_OPTS', opened],
    ]);
  });

  it('allow the Java security manager on FEs from 4.2 on, which Java UDFs need', () => {
    const allowed = (release: string) =>
      renderFeConf({}, '', release).includes(' -Djava.security.manager=allow ');
    expect(['3.4.10', '4.1.8', '4.2.0'].map(allowed)).toEqual([false, false, true]);
  });

  it("put the user's JVM options after the generated ones", () => {
    const options = '-Xmx8g -Djava.security.krb5.conf=/etc/krb5.conf';
    for (const text of [renderFeConf({}, options), renderBeConf({}, options, '4.1.8')])
      expect(text).toMatch(
        /\nJAVA_OPTS = "-.* -Xmx8g -Djava\.security\.krb5\.conf=\/etc\/krb5\.conf"\n/,
      );
  });

  it("set each key once, with the user's value if cluster.yaml overrides it", () => {
    const text = renderFeConf({ sys_log_level: 'WARN', max_bdbje_clock_delta_ms: '10000' });
    expect(text).toMatch(
      /\n# From cluster.yaml:\nmax_bdbje_clock_delta_ms = 10000\nsys_log_level = WARN\n$/,
    );
    const keys = keysOf(text);
    expect(keys.length).toBe(new Set(keys).size);
  });
});
