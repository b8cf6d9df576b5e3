import type { ActivityDependencies } from '../../activities/index.js';
import {
  RollgateError,
  type Direction,
  type ErrorCode,
  type MigrationFacet,
  type Obstacle,
  type Side,
  type SideFence,
} from '../../core/index.js';
import { ModelCopies } from './model-copies.js';
import { migrationFacet } from './model-migration-facet.js';
import { modelSystem } from './model-system.js';
import { pausingRouter, Model, modelDependencies } from './model.js';

const synchronousSetting = 'b1/synchronous';

/**
 * An in-memory source and target cluster, backed by {@link ModelCopies}, for tests of the migration workflow.
 * Clients write before and after each operation.
 */
export class MigrationModel {
  isArchiving = true;
  readonly copies = new ModelCopies();
  readonly clusters: Record<Side, Model> = {
    source: new Model('17.10', ['a1', 'a2']),
    destination: new Model('18.4', ['b1', 'b2']),
  };
  /** The additional databases of the source, and those that the run has selected. */
  readonly databases: string[] = [];
  preparedDatabases: readonly string[] | undefined;
  /** The operations that changed either cluster, in order, such as `fence source`. */
  readonly effects: string[] = [];
  obstacles: Obstacle[] = [];
  /** The blockers that appeared after planning, by cutover direction. */
  readonly inTheWay: Record<Direction, Obstacle[]> = { forward: [], back: [] };
  /** The schema differences between the clusters. */
  definitions: string[] = [];
  /** The tables that an audit of each fenced cluster reports. Absent if the system has no audit. */
  foreignWrites?: Record<Side, string[]>;
  /** The optional methods for estimates and forecasts. */
  measurements: Pick<MigrationFacet, 'measure' | 'sampleWal'> = {};
  /** The fence that permitted each cluster's latest activation. */
  readonly openedBy: Partial<Record<Side, SideFence>> = {};
  /** The number of upcoming fences that time out. */
  lateFences = 0;
  /** How long a fence pauses writes. */
  fenceMs = 0;
  /** The node that clients use and whether they are paused. If unset, the router cannot pause clients. */
  clients: { at: string; wait: boolean } | undefined;
  /** The sequences whose last value cannot be determined from the source alone. */
  uncertain: string[] = [];
  /** Whether the source is permanently lost. */
  sourceLost = false;
  /** Whether the target is permanently lost. */
  lost = false;
  /** Runs before each operation. Throw to fail the operation. */
  onEffect: (effect: string) => void | Promise<void> = () => undefined;
  /** Runs after each operation. Throw to simulate a lost reply. */
  afterEffect: (effect: string) => void | Promise<void> = () => undefined;
  /** Receives facet calls with their arguments, such as `tables source`. Throw to fail the call. */
  onCall: (call: string) => void = () => undefined;
  /** Replaces methods of the facet. */
  extendFacet = (facet: MigrationFacet): MigrationFacet => facet;

  constructor() {
    for (const side of ['source', 'destination'] as const) {
      this.clusters[side].onEffect = (text) => this.onEffect(`${side} ${text}`);
      this.clusters[side].afterEffect = (text) => {
        this.effects.push(`${side} ${text}`);
        return this.afterEffect(`${side} ${text}`);
      };
    }
  }

  async effect(text: string, act: () => void): Promise<void> {
    this.copies.write();
    await this.onEffect(text);
    act();
    this.effects.push(text);
    this.copies.write();
    await this.afterEffect(text);
  }

  /** Fails the nth call that starts with `prefix`. */
  fail(prefix: string, code: ErrorCode, nth = 1): void {
    const before = this.onCall;
    let calls = 0;
    this.onCall = (call) => {
      before(call);
      if (call.startsWith(prefix) && ++calls === nth) {
        throw new RollgateError(code, `${call} fails`, 'Remove the cause.');
      }
    };
  }

  /** Drops a snapshot, as if the session that held it had been terminated. */
  loseSnapshot(side: Side, name: string): void {
    if (!this.copies[side].held.delete(name)) throw new RangeError(`the ${side} holds no ${name}`);
  }

  /** Loses the target permanently, including the writes that have not reached the source. */
  loseDestination(): void {
    if (this.synchronous) this.copies.flow('back');
    this.copies.destination.open = false;
    this.lost = true;
  }

  /** Whether the target acknowledges a write only after the source has it. */
  get synchronous(): boolean {
    return this.clusters.destination.settings.get(synchronousSetting) !== undefined;
  }

  /** Whether no migration objects remain, the source is open and the target is empty. */
  get untouched(): boolean {
    const { source, destination } = this.copies;
    return (
      this.copies.nothingLeft &&
      source.open &&
      destination.tables.size === 0 &&
      destination.schema === 'none' &&
      !this.synchronous &&
      !this.clusters.source.scratch &&
      !this.clusters.source.probing
    );
  }
}

/** Returns the activity dependencies for one cluster of the model. */
export function migrationDependencies(model: MigrationModel, side: Side): ActivityDependencies {
  const cluster = model.clusters[side];
  const migration = model.extendFacet(migrationFacet(model));
  const deps = modelDependencies(cluster);
  return {
    ...deps,
    system: () => ({ ...modelSystem(cluster), migration }),
    router: (spec) => ({ ...deps.router(spec), ...(model.clients && pausingRouter(model, model.clients)) }),
  };
}
