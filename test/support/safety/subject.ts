import { readFile, writeFile } from 'node:fs/promises';
import type { Sample } from '../../../lab/scenario/run.js';
import type { ClusterSpec } from '../../../core/index.js';

export type Undo = () => Promise<unknown>;

/** A real cluster with an application's client. */
export interface Application extends Sample {
  readonly primary: string;
  /** The target of a blue/green upgrade. */
  readonly destination?: ClusterSpec;
  /** Writes a key through a node, logged in as an application. */
  write(node: string, key: string): Promise<unknown>;
  readKeys(node: string): Promise<string[]>;
  loseProbeWrites(): Promise<unknown>;
}

/** Adds the operations that the scenarios of the safety rules need from every system. */
export interface Subject extends Application {
  /** The fields of an upgrade. */
  readonly upgrade: { to: string; accept?: string[] };
  /** The risk of a setting that affects clients, and a line that changes it. */
  readonly drift: { risk: string; line: string };
  configFile(node: string): string;
  /** Makes a replica use its file. */
  applyFile(node: string): Promise<unknown>;
  /** Breaks something that replication does not depend on. */
  readonly damage: { code: string; precedesSwitchover?: true; cause(): Promise<Undo> };
  /** Makes a switchover fail after it has interrupted clients, and counts the interruptions. */
  readonly failure?: { cause(): Promise<Undo>; count(): Promise<number> };
  /** Returns a change for each setting or user that the system exposes. */
  changes(): Promise<Change[]>;
}

export interface Change {
  readonly risk: string;
  readonly line: string;
  readonly atRuntime?: ((node: string) => Promise<Undo>) | undefined;
}

export type CreateSubject = () => Promise<Subject>;

export async function addLine(file: string, line: string): Promise<Undo> {
  await writeFile(file, `${await readFile(file, 'utf8')}\n${line}\n`);
  return async () => writeFile(file, (await readFile(file, 'utf8')).replace(`\n${line}\n`, ''));
}

export const idsOf = ({ cluster, destination }: Sample & Pick<Application, 'destination'>): string[] =>
  [...cluster.nodes, ...(destination?.nodes ?? [])].map(({ id }) => id);
