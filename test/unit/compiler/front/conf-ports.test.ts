import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withDefaults, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { clusterOf, compiled } from './reading.ts';

const two = (instances: string): string =>
  withHost(
    `be: { count: 2, instances: ${instances} }, be_conf: { arrow_flight_port: 9419, a: 1, b: 1 }`,
  );

describe('settings of one BE instance', () => {
  it('override those of its host, which override `defaults`', () => {
    const text = `${two('[{}, { be_conf: { arrow_flight_port: 9420, b: 2 } }]')}defaults: { be_conf: { a: 0, c: 0 } }\n`;
    expect(diagnose(text).filter(line => !line.includes('N_PORT_MOVED'))).toEqual([]);
    expect(clusterOf(text).hosts[3]?.be.map(({ conf }) => conf)).toEqual([
      { arrow_flight_port: '9419', a: '1', b: '1', c: '0' },
      { arrow_flight_port: '9420', a: '1', b: '2', c: '0' },
    ]);
  });

  it('are validated like those of a host', () => {
    const found = diagnose(
      two('[{ be_conf: { be_port: 1 } }, { be_conf: { arrow_flight_port: 9420, x: yes } }]'),
    );
    expect(found.map(line => line.split(' ')[1])).toEqual(['E_CONF_KEY', 'N_PORT_MOVED', 'E_TYPE']);
  });
});

describe('a port set in fe_conf or be_conf', () => {
  it('cannot be that of two BEs on one machine: the message names both and shows what to write', () => {
    expectDiagnostics(
      diagnose(two('[]')).filter(line => line.includes(' E_')),
      ['8:103 E_PORT_COLLISION @ 8:103'],
    );
  });

  it.each([
    [
      'fe_conf: { https_port: 9030 }',
      '`https_port` of the FE is 9030, and so is `query_port` of the FE, the default.',
    ],
    [
      'fe_conf: { arrow_flight_port: 9408 }, be_conf: { arrow_flight_port: 9408 }',
      '`arrow_flight_port` of BE 0 is 9408',
    ],
    ['ports: { be_port: 8443 }, fe_conf: { enable_https: true }', '`enable_https`'],
    [
      'ports: { be_port: 6090 }, fe_conf: { cloud_native_meta_port: 6090 }',
      '`cloud_native_meta_port` of the FE is 6090',
    ],
  ])('is refused if it collides with another port: %s', (conf, message) => {
    const found = saidOf(`${conf}`);
    expect(found).toEqual([expect.stringMatching(/ E_PORT_COLLISION /)]);
    expect(found[0]).toContain(
      message === '`enable_https`' ? '`https_port` of the FE is 8443' : message,
    );
  });

  it('stays as it is, and a new BE with the same default port gets the next one', () => {
    const text = withLine('defaults: { fe_conf: { https_port: 8040 } }');
    expect(clusterOf(text).hosts[0]?.be[0]?.ports.be_http_port).toBe(8041);
  });

  it('must be a valid port number, or -1 or 0 for off', () => {
    expect(saidOf('be_conf: { arrow_flight_port: -1 }, fe_conf: { arrow_flight_port: 0 }')).toEqual(
      [],
    );
    expectDiagnostics(saidOf('be_conf: { arrow_flight_port: 94190 }'), ['8:43 E_RANGE']);
  });

  it("is listed in cluster.json for the deploy's port check, unless it is switched off", () => {
    const of = (conf: string) => compiled(withDefaults(conf)).clusterJson.hosts[0];
    const host = of('fe_conf: { arrow_flight_port: 9408 }, be_conf: { arrow_flight_port: 9419 }');
    expect(host?.fe?.conf_ports).toEqual({ arrow_flight_port: 9408 });
    expect(host?.be[0]?.conf_ports).toEqual({ arrow_flight_port: 9419 });
    expect(JSON.stringify(of('fe_conf: { arrow_flight_port: -1 }'))).not.toContain('conf_ports');
  });
});

describe('an FE with arrow_flight_port', () => {
  const FLIGHT = 'fe_conf: { arrow_flight_port: 9408 }';
  const OPENS = '--add-opens=java.base/java.nio=org.apache.arrow.memory.core,ALL-UNNAMED';

  it('is asked for the JVM option that Arrow needs, together with its other options', () =>
    expect(saidOf(`${FLIGHT}, fe_java_options: -Xss4m`, '4.1.8')).toEqual([
      expect.stringMatching(`W_ARROW_FLIGHT .* Write \`fe_java_options: "-Xss4m ${OPENS}"\``),
    ]));

  it.each([
    `${FLIGHT}, fe_java_options: "${OPENS}"`,
    `${FLIGHT}, fe_env: { JAVA_TOOL_OPTIONS: "--add-opens=java.base/java.nio=ALL-UNNAMED" }`,
    'fe_conf: { arrow_flight_port: -1 }',
  ])('needs nothing more with %s', keys => expect(saidOf(keys, '4.1.8')).toEqual([]));
});
