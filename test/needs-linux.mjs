// Runs before `npm start` and `npm test`, which play machines at loopback addresses. It needs no package, so that it also
// works where nothing else does.
import { createServer } from 'node:net';

function refuse(what) {
  console.error(`\`npm start\` and \`npm test\` need Linux with all its loopback addresses.
${what}
Run them in a Linux container or virtual machine, or in WSL.
The commands that deploy a cluster also work on macOS and Windows.`);
  process.exit(1);
}

if (process.platform !== 'linux')
  refuse(
    `This system is ${{ darwin: 'macOS', win32: 'Windows' }[process.platform] ?? process.platform}.`,
  );
const server = createServer().on('error', ({ code }) =>
  refuse(`Nothing can listen at 127.0.0.2 here: ${code}.`),
);
server.listen(0, '127.0.0.2', () => server.close());
