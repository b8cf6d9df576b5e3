import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/*
 * Selects the test files that a diff affects. Imports decide this for test code. They cannot for the product,
 * which a worker process loads as a whole, so a product file is matched by its topic: the feature or system that
 * its path names. A product file without a topic is shared code, and affects every test.
 */

/** The first pattern matches source paths. The second matches the paths and text of a test and its helpers. */
const topics: readonly (readonly [source: RegExp, tests: RegExp])[] = [
  [/in-place/, /in-?place|pg-upgrade/i],
  [/storage/, /storage(?!migration)/i],
  [/formation/, /(?<!in)formation/i],
  [/growth|\bseed\b/, /grow|standalone|standby/i],
  [/major|migration|cutover|postgres\/(cdc|standby)\//, /major|migration|in-?place/i],
  [/maintenance|\/tasks\//, /maint(enance|ain)|restart/i],
  [/\btrains?\b/, /(?<!cons)train/i],
  [/kubernetes|^charts\//, /kubernetes/i],
  [/embedded/, /embedded/i],
  [/patroni/, /patroni/i],
  [/valkey/, /valkey|redis/i],
  [/vault/, /vault/i],
  [/etcd/, /etcd|patroni/i],
  [/postgres/, /postgres|patroni|migration|scenario\/run/i],
  [/^(adapters\/systems\/program|worker\/conformance)\//, /program|shelf|conformance/i],
  [/^adapters\/discovery\//, /discover|\binit\b/i],
  [/^(adapters\/(hosts\/installed|routers)|lab\/machines)\//, /machines|rout(er|ing)/i],
  [/^docs\/examples\//, /examples|nats|zookeeper/i],
];

/** These files affect only the tests that import or name them. */
const notProduct =
  /^(test\/(?!setup\/)|lab\/(bench|demo|pairs|prose|reference|tests)\/|\.|(eslint|knip)\.|LICENSE|Dockerfile)|\.(md|png)$/;

/** @param changed paths relative to `root`, like `testFiles` */
export function affectedFiles(
  root: string,
  testFiles: readonly string[],
  changed: readonly string[],
): string[] {
  const texts = new Map<string, string>();
  const textOf = (file: string): string => {
    const text =
      texts.get(file) ?? (existsSync(join(root, file)) ? readFileSync(join(root, file), 'utf8') : '');
    texts.set(file, text);
    return text;
  };
  const tests = testFiles.map((file) => {
    const imports = importsOf(file, textOf);
    const helpers = [...imports].filter((path) => path.startsWith('test/'));
    return { file, imports, text: [...helpers, ...helpers.map(textOf)].join('\n') };
  });
  const selected = changed.flatMap((path) => {
    const importers = tests.filter(({ imports }) => imports.has(path));
    if (/^(test|lab)\//.test(path) && importers.length > 0) return importers;
    const topic = topics.find(([source]) => source.test(path))?.[1];
    return tests.filter(({ imports, text }) =>
      notProduct.test(path)
        ? text.includes(basename(path))
        : imports.has(path) || (topic?.test(text) ?? true),
    );
  });
  const files = new Set(selected.map(({ file }) => file));
  return testFiles.filter((file) => files.has(file));
}

/** Returns the file and what it imports through test and lab code. */
function importsOf(file: string, textOf: (file: string) => string): Set<string> {
  const found = new Set([file]);
  for (const path of found) {
    if (!/^(test|lab)\//.test(path)) continue;
    for (const [, target = ''] of textOf(path).matchAll(/(?:from |import[ (])'(\.[^']+)'/g))
      found.add(join(dirname(path), target.replace(/\.js$/, '.ts')));
  }
  return found;
}
