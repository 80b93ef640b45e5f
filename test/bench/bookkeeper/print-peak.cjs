// For `node --require`. With `--import`, Node would first scan the whole bundle for exports, which users never wait for.
const { readFileSync, writeSync } = require('node:fs');

process.on('exit', () =>
  writeSync(2, /VmHWM.*/.exec(readFileSync('/proc/self/status', 'utf8'))[0]),
);
