import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { codes } from '../../../client/codes/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { allKinds } from '../../../core/kinds/registry.js';
import type { KindActivities } from '../../../activities/kinds/kind.js';
import { allKindActivities, kindActivities, kindPolicyRules } from '../../../activities/kinds/registry.js';
import { runDocuments, runRequests } from '../../../core/kinds/documents.js';
import { kindName } from '../../../adapters/spec/former-spellings.js';
import { mayCall } from '../../../activities/inventory/policy/rules.js';
import { kindCommands } from '../../../client/kinds/registry.js';
import * as workflows from '../../../workflows/kinds/registry.js';

const foldersIn = (layer: string): string[] =>
  readdirSync(inCheckout(layer, 'kinds'), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? entry.name : [],
  );
const exportsOf = async (path: string): Promise<unknown[]> =>
  existsSync(inCheckout(path)) ? Object.values(await import(inCheckout(path))) : [];
const repeated = (names: readonly unknown[]) => names.filter((name, i) => names.indexOf(name) < i);
const folders = foldersIn('core');

it('a kind has a folder of the same name in each layer that it needs', () => {
  expect(folders).toHaveLength(allKinds.length);
  for (const layer of ['workflows', 'activities']) expect(foldersIn(layer)).toEqual(folders);
  for (const layer of ['client', 'activities/report'])
    expect(folders).toEqual(expect.arrayContaining(foldersIn(layer)));
});

it('no kind replaces a name of another kind', () => {
  const keysOf = (part: (kind: KindActivities) => object | undefined) =>
    allKindActivities.flatMap((kind) => Object.keys(part(kind) ?? {}));
  for (const names of [
    allKinds.map(({ document }) => document),
    Object.values(runDocuments).map(({ collection }) => collection),
    [
      ...allKinds.map(({ planActivity }) => planActivity),
      ...keysOf((kind) => kind.activities?.({} as never)),
    ],
    keysOf(({ inputs }) => inputs),
    keysOf(({ permissions }) => permissions),
  ])
    expect(repeated(names)).toEqual([]);
});

describe.each(folders)('the folder %s', async (folder) => {
  const exported = await exportsOf(`core/kinds/${folder}/kind.ts`);
  const kind =
    allKinds.find((candidate) => exported.includes(candidate)) ?? expect.unreachable('not registered');
  const activities: KindActivities = kindActivities[kind.name];

  it('registers its document, which has an example and a flag, or its request', async () => {
    const entry = { ...runDocuments, ...runRequests }[kind.name];
    expect(await exportsOf(`core/kinds/${folder}/spec.ts`)).toContain(entry);
    expect(kind.option !== undefined).toBe('collection' in entry);
    const example =
      'collection' in entry ? readFileSync(inCheckout('docs/examples', entry.example), 'utf8') : undefined;
    if (example === undefined)
      expect(entry.schema.safeParse(JSON.parse(entry.example)).error).toBeUndefined();
    else expect(example).toContain(`kind: ${kindName(kind.name)}`);
  });

  it('registers its workflows', async () => {
    const own = await exportsOf(`workflows/kinds/${folder}/${folder}.ts`);
    const types = [kind.workflow, kind.planWorkflow ?? [], Object.values(kind.publicWorkflows ?? {})].flat();
    for (const type of types) expect(own).toContain(workflows[type as keyof typeof workflows]);
  });

  it('registers its activities, with a policy rule for each change', async () => {
    expect(await exportsOf(`activities/kinds/${folder}/kind.ts`)).toContain(activities);
    const changes = expect.arrayContaining(Object.keys(kind.changes ?? {}));
    expect(Object.keys(activities.activities?.({} as never) ?? {})).toEqual(changes);
    expect(Object.keys(activities.policy ?? {})).toEqual(changes);
    expect(activities.permissions).toHaveProperty(kind.name);
    expect(activities.inspectStage !== undefined).toBe(kind.stage !== undefined);
  });

  it('may call its own mutating activities, and those of no other kind', () => {
    const permitted = Object.keys(kindPolicyRules).filter((activity) => mayCall(kind.name, activity, {}));
    expect(permitted).toEqual(Object.keys(activities.policy ?? {}));
  });

  it('registers the commands, codes and report sections that it has', async () => {
    const objectsIn = async (path: string) =>
      (await exportsOf(path)).filter((value) => typeof value === 'object');
    expect(kindCommands).toEqual(
      expect.arrayContaining(await objectsIn(`client/kinds/${folder}/commands.ts`)),
    );
    expect(codes).toMatchObject(Object.assign({}, ...(await objectsIn(`client/kinds/${folder}/codes.ts`))));
    const reports = readFileSync(inCheckout('activities/report/kinds/registry.ts'), 'utf8');
    expect(reports.includes(`'./${folder}/`)).toBe(foldersIn('activities/report').includes(folder));
  });
});
