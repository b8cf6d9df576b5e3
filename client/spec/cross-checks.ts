import { join } from 'node:path';
import { z } from 'zod';
import type {
  ClusterFormationSpec,
  ClusterSpec,
  PipelineSpec,
  RollingUpgradeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/spec.js';
import { hostSettings } from '../../registry/settings.js';
import { type Path, problemAt, type SourceDocument } from './document-schemas.js';
import { nearestWord } from './problems.js';
import type { SpecProblem } from './spec-error.js';

/** What no single value shows: ids, addresses and directories that two nodes of a cluster would share. */
export function clashesIn(document: SourceDocument, cluster: ClusterSpec): SpecProblem[] {
  const peers = peersOf(cluster);
  const places = cluster.nodes.flatMap(
    (node, i): { what: string; on?: string; text: string; path: Path; of: string }[] => {
      const at = ['spec', 'nodes', i];
      const host = hostSettings.local.safeParse(node.host);
      const installed = hostSettings.installed.safeParse(node.host).data;
      const peer = peers?.[node.id];
      return [
        { what: 'id', text: node.id, path: [...at, 'id'], of: node.id },
        { what: 'address', text: node.address.toLowerCase(), path: [...at, 'address'], of: node.id },
        ...(peer === undefined
          ? []
          : [
              {
                what: 'address',
                text: peer.toLowerCase(),
                path: ['spec', 'settings', 'peers', node.id],
                of: node.id,
              },
            ]),
        ...(host.success
          ? [
              {
                what: 'directory',
                text: host.data.directory,
                path: [...at, 'host', 'directory'],
                of: node.id,
              },
              {
                what: 'data directory',
                text: host.data.dataDir ?? join(host.data.directory, 'data'),
                path: [...at, 'host', host.data.dataDir === undefined ? 'directory' : 'dataDir'],
                of: node.id,
              },
            ]
          : []),
        ...(installed === undefined
          ? []
          : [
              {
                what: 'data directory',
                on: JSON.stringify(installed.machine),
                text: installed.dataDir,
                path: [...at, 'host', 'dataDir'],
                of: node.id,
              },
            ]),
      ];
    },
  );
  const seen = new Map<string, string>();
  const told = new Set<string>();
  return places.flatMap(({ what, on = '', text, path, of }) => {
    const key = `${what}${on} ${what === 'id' ? inSlots(text) : what.endsWith('directory') ? join(text, '.') : text}`;
    const first = seen.get(key);
    if (first === undefined) {
      seen.set(key, of);
      return [];
    }
    // A shared directory is a shared data directory as well: one problem a place is enough.
    const place = path.join('/');
    if (told.has(place)) return [];
    told.add(place);
    const whose = first === text ? 'by another node' : `by node ${first}`;
    return [
      problemAt(document, path, {
        message: `${what} "${text}" is already used ${whose}`,
        remedy: `Use a unique ${what} for each node.`,
      }),
    ];
  });
}

/** PostgreSQL's names have no case, and its slots no "-". */
const inSlots = (id: string): string => id.toLowerCase().replaceAll('_', '-');

/** A new member is started on an empty directory, which no updater does. */
export const installProblemsIn = (
  document: SourceDocument,
  { strategy, install }: RollingUpgradeSpec,
): SpecProblem[] =>
  strategy === 'by-membership' && install === 'by-caller'
    ? [
        problemAt(document, ['spec', 'install'], {
          message: '"install: by-caller" cannot be combined with "strategy: by-membership"',
          remedy: 'Remove spec.install, or use "strategy: in-place".',
        }),
      ]
    : [];

/** What a ClusterFormation says against itself, whatever its cluster is. */
export function contradictionsIn(document: SourceDocument, formation: ClusterFormationSpec): SpecProblem[] {
  const { seed, leader, expand, remove } = formation;
  const problem = (path: Path, message: string, remedy: string): SpecProblem =>
    problemAt(document, ['spec', ...path], { message, remedy });
  return [
    ...expand.flatMap((id, i) =>
      id === seed
        ? [
            problem(
              ['expand', i],
              `cannot add "${id}" because it is the seed node (spec.seed), which is already a member`,
              'Remove the node named in spec.seed from spec.expand.',
            ),
          ]
        : [],
    ),
    ...(['expand', 'remove'] as const).flatMap((key) =>
      formation[key].flatMap((id, i, all) =>
        all.indexOf(id) < i
          ? [
              problem(
                [key, i],
                `node "${id}" is already listed at spec.${key}[${all.indexOf(id)}]`,
                'Remove the duplicate entry.',
              ),
            ]
          : [],
      ),
    ),
    ...(leader !== undefined && remove.includes(leader)
      ? [
          problem(
            ['leader'],
            `node "${leader}" cannot be the leader because it is listed in spec.remove`,
            `Choose a different leader, or delete "${leader}" from spec.remove.`,
          ),
        ]
      : []),
  ];
}

/** Where a ClusterFormation does not fit the Cluster that is in the files. */
export function misfitsOf(
  document: SourceDocument,
  formation: ClusterFormationSpec,
  cluster: ClusterSpec,
): SpecProblem[] {
  const { seed, leader, expand, remove, version } = formation;
  const named = [
    { path: ['spec', 'seed'], id: seed },
    ...expand.map((id, i) => ({ path: ['spec', 'expand', i], id })),
    ...(leader === undefined ? [] : [{ path: ['spec', 'leader'], id: leader }]),
    ...remove.map((id, i) => ({ path: ['spec', 'remove', i], id })),
  ];
  const versions = Object.keys(cluster.artifacts);
  return [
    ...strangersIn(document, named, cluster),
    ...(versions.includes(version)
      ? []
      : [
          problemAt(document, ['spec', 'version'], {
            message: `version ${version} is not listed in spec.artifacts of Cluster "${cluster.name}" (available: ${versions.join(', ') || 'none'})`,
            remedy: `Add "${version}" to spec.artifacts in the cluster file, with its path and sha256.`,
          }),
        ]),
  ];
}

const Peers = z.looseObject({ peers: z.record(z.string(), z.string()) });

/** Node → the address for its peers, of systems whose settings have it. */
const peersOf = (cluster: ClusterSpec): Readonly<Record<string, string>> | undefined =>
  Peers.safeParse(cluster.settings).data?.peers;

/** Every node has a peer address, and nothing else has one. */
export function peerProblemsIn(document: SourceDocument, cluster: ClusterSpec): SpecProblem[] {
  const peers = peersOf(cluster);
  if (!peers) return [];
  const at = ['spec', 'settings', 'peers'];
  const nodes = [...new Set(cluster.nodes.map((n) => n.id))];
  const named = Object.keys(peers);
  return [
    ...nodes
      .filter((id) => !named.includes(id))
      .map((id) =>
        problemAt(document, at, {
          message: `the peer address of node "${id}" is missing`,
          remedy: `Add "${id}: host:port", using the peer address from the cluster's member list.`,
        }),
      ),
    ...named
      .filter((id) => !nodes.includes(id))
      .map((id) => {
        const near = nearestWord(id, nodes);
        return problemAt(document, [...at, id], {
          onKey: true,
          message: `this cluster has no node named "${id}" (nodes: ${nodes.join(', ')})`,
          remedy:
            near === undefined
              ? 'Remove the peer entry, or add the node to spec.nodes.'
              : `Did you mean "${near}"?`,
        });
      }),
  ];
}

/** The names, of those that another document gives, that are no nodes of the cluster. */
export function strangersIn(
  document: SourceDocument,
  named: readonly { readonly path: Path; readonly id: string; readonly onKey?: boolean }[],
  cluster: ClusterSpec,
): SpecProblem[] {
  const nodes = cluster.nodes.map((n) => n.id);
  return named
    .filter(({ id }) => !nodes.includes(id))
    .map(({ path, id, onKey }) => {
      const near = nearestWord(id, nodes);
      return problemAt(document, path, {
        onKey,
        message: `cluster "${cluster.name}" has no node named "${id}" (nodes: ${nodes.join(', ')})`,
        remedy:
          near === undefined
            ? `Specify an existing node, or add "${id}" to spec.nodes in the cluster file.`
            : `Did you mean "${near}"?`,
      });
    });
}

/** The documents that stages may name. */
interface StageDocuments {
  readonly upgrades: ReadonlyMap<string, RollingUpgradeSpec>;
  readonly switches: ReadonlyMap<string, VersionSwitchSpec>;
  readonly migrations: ReadonlyMap<string, StorageMigrationSpec>;
}

/** Stages of a pipeline that do not follow on each other: after a migration, the writes are on its destination. */
export function strayStages(
  document: SourceDocument,
  { cluster: start, stages }: PipelineSpec,
  { upgrades, switches, migrations }: StageDocuments,
): SpecProblem[] {
  let cluster = start;
  return stages.flatMap((name, i) => {
    const problem = (message: string, remedy: string): SpecProblem =>
      problemAt(document, ['spec', 'stages', i], { message, remedy });
    const [upgrade, migration, versionSwitch] = [
      upgrades.get(name),
      migrations.get(name),
      switches.get(name),
    ];
    const named = [
      ...(upgrade ? ['a RollingUpgrade'] : []),
      ...(versionSwitch ? ['a VersionSwitch'] : []),
      ...(migration ? ['a MajorUpgrade'] : []),
    ];
    if (named.length > 1) {
      return [
        problem(
          `stage name "${name}" is ambiguous: it matches ${named.join(' and ')}`,
          'Give each document a unique name.',
        ),
      ];
    }
    if (migration) {
      const { source, destination } = migration;
      const expected = cluster;
      cluster = destination;
      if (source === expected) return [];
      return [
        problem(
          `MajorUpgrade "${name}" has source cluster ${source}, but ${placeOf(expected, start)}`,
          `Specify a MajorUpgrade whose source is ${expected}.`,
        ),
      ];
    }
    const changed = upgrade ?? versionSwitch;
    if (!changed) {
      const names = [...upgrades.keys(), ...switches.keys(), ...migrations.keys()];
      const near = nearestWord(name, names);
      return [
        problem(
          `the input files do not define a RollingUpgrade, VersionSwitch or MajorUpgrade named "${name}" (available: ${names.join(', ') || 'none'})`,
          near === undefined ? 'Also pass the file that defines the stage.' : `Did you mean "${near}"?`,
        ),
      ];
    }
    const problems: SpecProblem[] = [];
    if (changed.cluster !== cluster) {
      problems.push(
        problem(
          `${upgrade ? 'RollingUpgrade' : 'VersionSwitch'} "${name}" applies to cluster ${changed.cluster}, but ${placeOf(cluster, start)}`,
          `Specify a ${upgrade ? 'RollingUpgrade' : 'VersionSwitch'} for cluster ${cluster}.`,
        ),
      );
    }
    if (upgrade && upgrade.strategy !== 'in-place') {
      problems.push(
        problem(
          `RollingUpgrade "${name}" uses strategy ${upgrade.strategy}, but pipelines support only in-place upgrades`,
          'Run the upgrade outside the pipeline, or use "strategy: in-place".',
        ),
      );
    }
    return problems;
  });
}

const placeOf = (cluster: string, start: string): string =>
  cluster === start
    ? `the pipeline applies to cluster ${start}`
    : `an earlier stage cuts over to cluster ${cluster}`;
