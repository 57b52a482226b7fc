// What a seed with blobs adds to its world: jobs that read and make blobs, a user, more faults, and two more
// conditions for the end.

import type { Peer } from "../../../src/protocol/data/blob-messages.ts";
import type { SimInput } from "../executor.ts";
import type { JobPlan } from "../plans.ts";
import type { Random } from "../random.ts";
import type { SimWorker } from "../worker.ts";
import type { World } from "../world.ts";
import { BlobChecker } from "./checker.ts";
import { injectDataFault } from "./faults.ts";
import { drawDataKnobs, type DataKnobs } from "./knobs.ts";
import { SimPlaces } from "./places.ts";
import { DataUser } from "./user.ts";

export class SimData {
  readonly world: World;
  readonly random: Random;
  readonly knobs: DataKnobs;
  readonly checker = new BlobChecker(this);
  /** Set in the seeds that destroy machines. */
  readonly places: SimPlaces | undefined;
  /** The masters' payloads, in one store that loses nothing. With `places`, their copies of blobs are not here. */
  readonly withMasters = new Set<string>();
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    outcomes: 0,
    scratchOutcomes: 0,
    underTwoLeaders: 0,
    madeAgain: 0,
    crossedFrees: 0,
    inputs: 0,
    missedInputs: 0,
    uploads: 0,
    names: 0,
    freedJobs: 0,
    sparedCopies: 0,
    unusedCopies: 0,
    mastersCopies: 0,
    failedTransfers: 0,
    fullDisks: 0,
    lostDisks: 0,
    drains: 0,
    restarts: 0,
    repairs: 0,
  };
  readonly #user: DataUser;
  #isRepaired = false;

  constructor(world: World, hasPlaces: boolean) {
    this.world = world;
    this.random = world.random.data;
    const knobs = drawDataKnobs(this.random, world.knobs);
    const mastersHaveRoom = knobs.mastersHaveRoom || world.workers.length === 1;
    // A disk that fails by itself would be a second machine that is away.
    this.knobs = hasPlaces ? { ...knobs, mastersHaveRoom, losesData: false } : knobs;
    this.#user = new DataUser(this);
    for (const { disk } of world.workers) disk.size = this.knobs.diskBytes;
    this.repeat(this.knobs.userMs, () => this.#user.act());
    this.repeat(4_000, () => injectDataFault(this));
    this.places = hasPlaces ? new SimPlaces(this) : undefined;
  }

  /** Acts at random times, until the faults are over. */
  repeat(meanMs: number, act: () => void): void {
    this.world.timeline.after(2 * meanMs * this.random.float(), "data", () => {
      if (this.world.calm) return;
      act();
      this.repeat(meanMs, act);
    });
  }

  withBlobs(plan: JobPlan): JobPlan {
    const { random } = this;
    const add = (input: SimInput): SimInput => ({
      ...input,
      reads: random.chance(0.4) ? this.drawInput() : undefined,
      makes: random.chance(0.7) ? this.drawResult() : undefined,
    });
    const spec = random.chance(0.2) ? { ...plan.spec, scratch: true as const } : plan.spec;
    return { ...plan, spec, parts: plan.parts.map((part) => part.map(add)) };
  }

  drawResult(): string {
    const { random, knobs } = this;
    return random.chance(knobs.commonShare) ? random.pick(knobs.common) : random.hex(64);
  }

  drawInput(): string | undefined {
    const known = [...this.world.checker.shadow.payloads].filter(([, use]) => !use.bundle);
    return known.length === 0 ? undefined : this.random.pick(known)[0];
  }

  fails(odds: number): boolean {
    return !this.world.calm && this.random.chance(odds);
  }

  isUp({ life, disk }: SimWorker): boolean {
    return life?.process.stopped === false && disk.cutUntil <= this.world.timeline.now;
  }

  /** Whether this peer can send the blob now. A master also passes on what workers have. */
  sends({ id, master }: Peer, hash: string): boolean {
    if (master && this.isWithMaster(id, hash)) return true;
    const readers = master ? this.world.leader?.life?.parts?.blobs?.readers(hash) : [{ id }];
    const holders = this.checker.holders(hash).filter((worker) => this.isUp(worker));
    return holders.some(({ node }) => readers?.some((reader) => reader.id === node));
  }

  /** A worker that knows no master's id asks the leader. */
  isWithMaster(id: string, hash: string): boolean {
    const master = id === "leader" ? this.world.leader?.id : id;
    const disk = master === undefined ? undefined : this.places?.machineOf(master).disk;
    return this.withMasters.has(hash) || disk?.files.has(hash) === true;
  }

  trace(what: string, hash: string): void {
    this.world.timeline.trace(`${what} ${hash.slice(0, 8)}`);
  }

  heal(): void {
    this.counts.repairs = this.checker.unrepaired().length;
    for (const { disk } of this.world.workers) {
      Object.assign(disk, { size: 1e9, othersShare: 0, cutUntil: 0 });
    }
  }

  /**
   * Call this when all work has ended, until it returns "". First each blob must get its second copy (B8). Then
   * the user frees everything, and the disks must become empty (B9).
   */
  settle(): string {
    const [single] = this.#isRepaired ? [] : this.checker.unrepaired();
    if (single !== undefined) return `${single.slice(0, 8)} gets no second copy`;
    this.#isRepaired = true;
    this.#user.freeAll();
    for (const { node, disk } of this.world.workers) {
      const [left] = disk.files;
      if (left === undefined) continue;
      const use = JSON.stringify(this.world.checker.shadow.payloads.get(left));
      return `${node} still has ${left.slice(0, 8)}, of which the journal says ${use}`;
    }
    return "";
  }
}
