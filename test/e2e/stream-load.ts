import { $ } from 'zx';

/** Loads one row from this computer, and returns the `Status` of StarRocks, or else the error of curl. */
export async function streamLoad(
  server: string,
  table: string,
  row: string,
  password = '',
): Promise<string> {
  const url = `http://${server}/api/${table.replace('.', '/')}/_stream_load`;
  const curl = [
    '-sS',
    '-m',
    '60',
    '--noproxy',
    '*',
    '--location-trusted',
    '-u',
    `root:${password}`,
  ];
  const load = $({ input: `${row}\n`, nothrow: true, quiet: true });
  const { stdout, stderr } =
    await load`curl ${curl} -H 'Expect: 100-continue' -X PUT --data-binary @- ${url}`;
  return /"Status": ?"Success"/.test(stdout) ? 'Success' : stderr + stdout;
}
