// Destroys machines as a pool and an operator do, and sets clocks ahead. Both go only by what the cluster tells them,
// so nothing acknowledged may be lost: the checks look at the simulated disks (B13, B14, T4).

import { scalingTimes } from "../../../src/autoscaler/times.ts";
import { isAway, shownState } from "../../../src/core/workers/worker.ts";
import type { Entry } from "../../../src/core/entry.ts";
import { Pools } from "../../../src/master/controllers/scaling/pools.ts";
import type { PoolHeartbeat } from "../../../src/protocol/services/pool-routes.ts";
import type { MasterLife } from "../master-life.ts";
import type { SimWorker } from "../worker.ts";
import type { SimData } from "../world.ts";
import type { BlobDisk } from "./disk.ts";
import { MasterMachine } from "./master-machine.ts";

export const poolName = "pool";
/** A name that is kept for this long must outlast every run. */
export const longMs = 90 * 24 * 3_600_000;

const times = scalingTimes(
  "poolLostMs=2000,poolIdleMs=8000,poolShrinkMs=4000,poolLeaseMs=1000,poolWaitMs=1000",
);
/** The operator believes a status that has stayed the same for this many looks, a second apart. */
const steadyPolls = 8;

export class SimPlaces {
  readonly counts = {
    outages: 0,
    keptMachines: 0,
    poolRemovals: 0,
    replacedMachines: 0,
    clockJumps: 0,
  };
  readonly #data: SimData;
  readonly #machines = new Map<string, MasterMachine>();
  readonly #pools = new WeakMap<MasterLife, Pools>();
  /** The blobs in use at each of the last looks at which the leader said that a machine can be lost. */
  #steady: Set<string>[] = [];
  /** A machine has been replaced, and the cluster has not yet said that all is well again. */
  #isReplacing = false;
  #removed: PoolHeartbeat["removed"] = [];

  constructor(data: SimData) {
    this.#data = data;
    const { world, random } = data;
    // The first master may share its machine with a worker, as after `skein up`. No pool removes that machine.
    const shared = random.chance(0.5) ? world.workers[0]?.node : undefined;
    for (const [i, { id }] of world.masters.entries()) {
      this.#machines.set(id, new MasterMachine((i === 0 && shared) || id));
    }
    data.repeat(15_000, () => this.#outage());
    data.repeat(15_000, () => this.#jump());
    this.#everySecond();
  }

  machineOf(master: string): MasterMachine {
    return this.#machines.get(master) ?? this.#data.world.fail(`${master} has no machine`);
  }

  poolOf({ node }: SimWorker): string {
    return [...this.#machines.values()].some(({ host }) => host === node) ? "default" : poolName;
  }

  /** Whether a master has a copy, or had one on a disk that was replaced. */
  wasWithMasters(hash: string): boolean {
    return [...this.#machines.values()].some(
      ({ disk }) => disk.files.has(hash) || disk.destroyed.has(hash),
    );
  }

  /** The machines whose disks have the blob. */
  hostsOf(hash: string): Set<string> {
    return new Set(this.#disks().flatMap(([host, { files }]) => (files.has(hash) ? host : [])));
  }

  hasSecondPlace(hash: string): boolean {
    const { world, knobs } = this.#data;
    const masters = knobs.mastersHaveRoom ? [...this.#machines.values()] : [];
    const hosts = [...world.workers.map(({ node }) => node), ...masters.map(({ host }) => host)];
    return hosts.some((host) => !this.hostsOf(hash).has(host));
  }

  #disks(): (readonly [host: string, disk: BlobDisk])[] {
    return [
      ...this.#data.world.workers.map(({ node, disk }) => [node, disk] as const),
      ...[...this.#machines.values()].map(({ host, disk }) => [host, disk] as const),
    ];
  }

  #everySecond(): void {
    const { world } = this.#data;
    world.timeline.after(1_000, "places", () => {
      if (world.calm) return;
      this.#readStatus();
      if (!this.#isReplacing) this.#heartbeat();
      this.#everySecond();
    });
  }

  // ── the pool ───────────────────────────────────────────────────────────────────────────

  /** All workers lose their network or their power, and the masters may restart meanwhile. */
  #outage(): void {
    const { world, random } = this.#data;
    if (this.#isReplacing || random.chance(0.4)) return;
    this.counts.outages++;
    const ms = random.between(15_000, 40_000);
    world.timeline.trace(`all workers are away for ${ms} ms`);
    for (const wire of world.workers.flatMap(({ wires }) => wires)) {
      for (const end of wire.ends) wire.block(end, ms);
    }
    const restart = () => {
      for (const master of world.calm ? [] : world.masters) master.crash();
    };
    if (random.chance(0.6)) world.timeline.after(random.pick([0, ms / 2]), "power cut", restart);
  }

  #heartbeat(): void {
    const { world } = this.#data;
    const life = world.leader?.life;
    const { loop, blobs } = life?.parts ?? {};
    if (!life || !loop || !blobs || life.process.stopped || loop.rebuilding) return;
    const lastCopiesOn = (worker: number) => blobs.lastCopiesOn(worker);
    const pools =
      this.#pools.get(life) ?? new Pools({ loop, times, isStopped: () => false, lastCopiesOn });
    this.#pools.set(life, pools);
    const terms = { min: 0, max: world.workers.length, amounts: { cpu: 1_000 }, labels: {} };
    const news = { adding: [], asked: [], removed: this.#removed, trouble: null };
    const heartbeat = { command: "c", on: "c", state: "serving", ...terms, ...news } as const;
    pools.heartbeat(poolName, { ...heartbeat, ...news }, { name: "pool" }, (said) => {
      // The real route answers only in a leader that the journal has just confirmed.
      if (!said.ok || said.answer.kind !== "serving" || world.leader?.life !== life) return;
      const { workers, warnings } = said.answer;
      if (warnings.some((text) => text.endsWith("--force"))) this.counts.keptMachines++;
      const ended = workers.filter(({ state }) => state === "ended");
      const isNew = ({ incarnation }: (typeof ended)[number]) =>
        !this.#removed.some((one) => one.incarnation === incarnation);
      for (const { machine } of ended.filter(isNew)) this.#remove(`${poolName}-${machine}`);
      this.#removed = ended.map(({ machine, incarnation }) => ({ machine, incarnation }));
    });
  }

  #remove(host: string): void {
    this.counts.poolRemovals++;
    this.#demandOthers(host, `B14: the pool removes ${host}`);
    this.#destroy(host);
  }

  /** The supervisor starts the machine's processes again, on empty disks. */
  #destroy(host: string): void {
    const { world } = this.#data;
    world.timeline.trace(`the machine ${host} is destroyed`);
    this.#steady = [];
    for (const worker of world.workers.filter(({ node }) => node === host)) {
      world.killWorker(host, "machine");
      worker.spool = [];
      worker.disk.destroy([...worker.disk.files]);
    }
    for (const master of world.masters.filter(({ id }) => this.machineOf(id).host === host)) {
      master.crash("machine");
      this.machineOf(master.id).replace();
    }
  }

  // ── the operator ───────────────────────────────────────────────────────────────────────

  /** Replaces a machine when `skein status` has said for a while that one can be lost. */
  #readStatus(): void {
    const { world, random } = this.#data;
    const { parts, process } = world.leader?.life ?? {};
    const summary = process?.stopped === false ? parts?.blobs?.summary() : undefined;
    const isWhole =
      world.masters.length > 1 && parts?.peers.live().length === world.masters.length - 1;
    if (!isWhole || !summary?.isCurrent || summary.exposed + summary.missing > 0) {
      this.#steady = [];
      return;
    }
    this.#steady = [...this.#steady.slice(1 - steadyPolls), new Set(this.#used(2))];
    if (this.#steady.length < steadyPolls) return;
    this.#isReplacing = false;
    for (const hash of this.#used(2)) {
      if (!this.#steady.every((used) => used.has(hash))) continue;
      const hosts = [...this.hostsOf(hash)];
      const what = `B13: a machine can be lost, and ${hash.slice(0, 8)} is only on ${hosts.join()}`;
      world.check(hosts.length > 1 || this.#data.withMasters.has(hash), what);
    }
    if (!random.chance(0.3)) return;
    this.#isReplacing = true;
    this.counts.replacedMachines++;
    this.#destroy(random.pick(this.#disks())[0]);
  }

  #jump(): void {
    const { world, random } = this.#data;
    const master = world.leader ?? random.pick(world.masters);
    const machine = this.machineOf(master.id);
    if (!machine.hasReadings) return;
    this.counts.clockJumps++;
    world.timeline.trace(`the clock of ${master.id} is a year ahead`);
    machine.setClock(4 * longMs);
    // Two boots, so that the second finds the wrong time in the journal.
    const reboot = () => {
      if (world.calm) return;
      master.crash();
      master.start();
    };
    if (random.chance(0.3)) for (const ms of [0, 4_000]) world.timeline.after(ms, "reboot", reboot);
    world.timeline.after(random.between(1_000, 10_000), "the clock is set", () =>
      machine.setClock(0),
    );
  }

  // ── checks ─────────────────────────────────────────────────────────────────────────────

  /** Called before an entry is applied. */
  before(entry: Entry): void {
    const { world } = this.#data;
    const { names, workers } = world.checker.shadow;
    world.check(entry.kind !== "forgotten", "T4: the results of a job are forgotten within a run");
    if (entry.kind === "nameSet" && entry.by === "") {
      const { keptWall = 0, untilWall = 0 } = names.get(entry.name) ?? {};
      world.check(untilWall - keptWall < longMs, `T4: the name ${entry.name} expires within a run`);
    }
    const worker = "worker" in entry ? workers.get(Number(entry.worker)) : undefined;
    if (!worker || this.#isReplacing) return;
    const { id } = worker.info;
    if (entry.kind === "workerForgotten" && isAway(worker)) {
      this.#demandOthers(id, `B14: ${id} is forgotten`);
    } else if (entry.kind === "workerChanged" && entry.state === "drained") {
      if (shownState(worker) !== "cordoned") this.#demandOthers(id, `B11: ${id} is called drained`);
    }
  }

  /** Each blob in use on this worker's disk must be on another disk too. */
  #demandOthers(id: string, when: string): void {
    const { world, withMasters } = this.#data;
    const own = world.workers.find(({ node }) => node === id)?.disk;
    for (const hash of this.#used(1)) {
      if (!own?.files.has(hash) || withMasters.has(hash)) continue;
      const isElsewhere = this.#disks().some(([, disk]) => disk !== own && disk.files.has(hash));
      world.check(isElsewhere, `${when}, which has the last copy of ${hash.slice(0, 8)}`);
    }
  }

  /** The blobs in use that need at least this many copies. */
  #used(least: 1 | 2): string[] {
    return [...this.#data.world.checker.shadow.payloads].flatMap(([hash, { uses, copies = 0 }]) =>
      uses > 0 && copies >= least ? hash : [],
    );
  }
}
