// Plays Prometheus, Alertmanager and Grafana: starts only with a configuration that it can read and a data folder that it
// can write, and then answers every path.
const { readFileSync, writeFileSync } = require('node:fs');
const { createServer } = require('node:http');
const { join } = require('node:path');

const flag = name =>
  process.argv.find(word => word.startsWith(`--${name}=`))?.slice(name.length + 3);
const env = process.env;

// The folder in which it starts plays the root of the file system.
const inside = path => join(process.cwd(), path);
readFileSync(inside(flag('config.file') ?? '/etc/grafana/provisioning/datasources/prometheus.yml'));
writeFileSync(
  inside(join(flag('storage.tsdb.path') ?? flag('storage.path') ?? '/var/lib/grafana', 'started')),
  '',
);

const [, address = env.GF_SERVER_HTTP_ADDR, port = env.GF_SERVER_HTTP_PORT] =
  /^\[?((?<=\[).*(?=\])|[^:]*)\]?:(\d+)$/.exec(flag('web.listen-address') ?? '') ?? [];
const server = createServer((_request, response) => response.end('ready\n'));
server.listen(Number(port), address);
process.once('SIGTERM', () => process.exit(0));
