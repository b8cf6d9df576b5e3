import { writeFile } from 'node:fs/promises';
import { format, resolveConfig } from 'prettier';
import { inCheckout } from '../checkout.js';
import { pages } from '../reference/pages.js';

/* Writes the generated pages of `docs/reference`. Run it with `npm run reference`. */
for (const [name, page] of Object.entries(pages)) {
  const file = inCheckout(`docs/reference/${name}.md`);
  await writeFile(file, await format(page(), { ...(await resolveConfig(file)), filepath: file }));
}
