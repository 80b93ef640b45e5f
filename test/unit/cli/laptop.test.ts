import { expect, it } from 'vitest';
import { tryLaptop } from '../../laptop/try-laptop.ts';
import { program } from '../../program.ts';

it('the commands work with nothing but git on the PATH, as the nightly job tries them on macOS and Windows', async () => {
  await expect(tryLaptop(program()[0] ?? '', () => undefined)).resolves.toBeUndefined();
});
