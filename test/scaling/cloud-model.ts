/**
 * A pool with the real core, `Pools` and `MachineReconciler`, in a cloud that fails. Commands are killed and cut off, answers
 * are lost, leaders change and machines die, between any two steps. The model throws when a promise is broken.
 */
import { MachineReconciler, type Script } from "../../src/autoscaler/machine-reconciler.ts";
import { scalingTimes } from "../../src/autoscaler/times.ts";
import { Cluster } from "../../src/core/cluster.fixture.ts";
import { isAway } from "../../src/core/workers/worker.ts";
import { assert } from "../../src/core/invariants.ts";
import { tasksOn } from "../../src/core/on-worker.ts";
import type { Pools } from "../../src/master/controllers/scaling/pools.ts";
import { heartbeatOf, elect, poolsOf } from "../../src/master/controllers/scaling/pools.fixture.ts";
import type { PoolAnswer } from "../../src/protocol/services/pool-routes.ts";
import type { Random } from "../simulator/random.ts";

interface Machine {
  readonly incarnation: string;
  /** The cloud made it after its script had ended, so nobody could know of it. */
  readonly isLate: boolean;
  joinAt: number;
  joinedAt?: number;
}

interface Running {
  readonly script: Script;
  readonly startedAt: number;
  /** When the cloud acts. Infinity if it never does, or has done so. */
  actAt: number;
  readonly endAt: number;
  readonly succeeds: boolean;
}

interface Command {
  readonly id: string;
  keeper?: MachineReconciler | undefined;
  until: number;
  cutUntil: number;
  running: Running[];
}

const times = scalingTimes();
const stepMs = 4_000;

export class CloudModel {
  readonly cluster = new Cluster();
  readonly machines = new Map<number, Machine>();
  readonly min: number;
  readonly max: number;
  /** What has happened, to show that the faults were met. */
  readonly met = new Set<string>();
  readonly #random: Random;
  #pools: Pools;
  #commands: Command[];
  #lateAdds: { readonly machine: number; readonly at: number }[] = [];
  #isRough = true;

  constructor(random: Random) {
    this.#random = random;
    this.min = random.between(0, 2);
    this.max = random.between(2, 6);
    this.#pools = poolsOf(this.cluster, times);
    this.#commands = Array.from({ length: random.between(1, 2) }, () => this.#newCommand());
  }

  run(minutes: number, weather: "rough" | "calm"): void {
    this.#isRough = weather === "rough";
    for (let ms = 0; ms < minutes * 60_000; ms += stepMs) {
      this.cluster.wait(stepMs);
      if (this.#happens("work", 0.01)) this.cluster.submit({ tasks: this.#random.between(1, 60) });
      if (this.#happens("a new leader", 0.004)) this.#changeLeader();
      for (const late of this.#lateAdds) if (late.at <= this.#now) this.#make(late.machine, true);
      this.#lateAdds = this.#lateAdds.filter(({ at }) => at > this.#now);
      for (const [number, machine] of this.machines) this.#live(number, machine);
      for (const command of this.#commands) if (this.#now >= command.until) this.#endLease(command);
      this.#commands = this.#commands.map((command) => this.#step(command));
      assert(this.machines.size <= this.max, "there are more machines than the maximum");
    }
  }

  get #now(): number {
    return this.cluster.time;
  }

  #happens(what: string, probability: number): boolean {
    const happens = this.#isRough && this.#random.chance(probability);
    if (happens) this.met.add(what);
    return happens;
  }

  #changeLeader(): void {
    elect(this.cluster);
    this.#pools = poolsOf(this.cluster, times);
  }

  // ── machines ───────────────────────────────────────────────────────────────────────────

  #make(number: number, isLate: boolean): void {
    if (this.machines.has(number)) return;
    const bootMs = this.#random.pick([5_000, 60_000, 200_000]);
    // A late machine that never joins is the hardest to find, so half of the late ones are such.
    const isDud = isLate
      ? this.#random.chance(0.5)
      : this.#happens("a machine that never joins", 0.15);
    const joinAt = isDud ? Infinity : this.#now + bootMs;
    this.machines.set(number, { incarnation: this.#random.hex(8), isLate, joinAt });
  }

  #workerOf(number: number) {
    const { workers, workerNumbers } = this.cluster.state;
    const worker = workers.get(workerNumbers.get(`gpu-test-${number}`) ?? 0);
    return worker && !isAway(worker) ? worker : undefined;
  }

  #live(number: number, machine: Machine): void {
    const { cluster } = this;
    const worker = this.#workerOf(number);
    if (this.#now < machine.joinAt) return;
    if (worker?.term !== cluster.state.term) {
      machine.joinedAt ??= this.#now;
      cluster.worker(
        `gpu-test-${number}`,
        { cpu: 2_000 },
        { pool: "gpu", incarnation: machine.incarnation },
      );
    } else if (worker.state === "drained" || this.#happens("a machine that dies", 0.001)) {
      machine.joinAt = Infinity;
      const how = { reason: "", gone: worker.state === "drained", silent: false, started: [] };
      cluster.ask({
        kind: "loseWorker",
        worker: worker.number,
        incarnation: machine.incarnation,
        ...how,
      });
    } else {
      const [range] = this.#random.chance(0.4) ? tasksOn(cluster.state, worker) : [];
      if (range)
        cluster.report(worker.number, cluster.job(range.job), [
          { task: range.first, micros: 20e6 },
        ]);
    }
  }

  // ── commands ───────────────────────────────────────────────────────────────────────────

  #newCommand(): Command {
    return { id: this.#random.hex(8), until: 0, cutUntil: 0, running: [] };
  }

  #step(command: Command): Command {
    for (const phase of [
      () => this.#heartbeat(command),
      () => this.#act(command),
      () => this.#reap(command),
    ]) {
      phase();
      if (!this.#happens("a killed command", command.running.length > 0 ? 0.01 : 0.001)) continue;
      this.#endLease(command);
      return this.#newCommand();
    }
    return command;
  }

  #heartbeat(command: Command): void {
    if (this.#happens("a command that is cut off", 0.005))
      command.cutUntil = this.#now + this.#random.between(1, 60) * 1_000;
    if (this.#now < command.cutUntil) return;
    const { id, keeper } = command;
    const said = {
      command: id,
      min: this.min,
      max: this.max,
      state: keeper ? "serving" : "waiting",
    } as const;
    const answer: PoolAnswer = heartbeatOf(this.#pools, { ...said, ...keeper?.report() });
    if (this.#happens("a lost answer", 0.05)) return;
    if (answer.kind === "waiting") return this.#endLease(command);
    command.until = this.#now + answer.leaseMs;
    command.keeper ??= new MachineReconciler(this.max, times);
    for (const script of command.keeper.follow(this.#now, answer))
      command.running.push(this.#start(script));
  }

  #start(script: Script): Running {
    const { kind, machine } = script;
    const running = this.#commands.flatMap((one) => one.running);
    assert(
      !running.some((one) => one.script.machine === machine),
      `two scripts run for ${machine}`,
    );
    assert(
      kind === "remove" || this.machines.get(machine)?.isLate !== false,
      `${machine} is added twice`,
    );
    const startedAt = this.#now;
    const actAt = startedAt + this.#random.between(0, 10_000);
    const hangs = this.#happens(`${kind} hangs`, 0.05);
    if (!hangs && !this.#happens(`${kind} fails`, 0.1))
      return { script, startedAt, actAt, endAt: actAt + 2_000, succeeds: true };
    const endAt = hangs ? startedAt + times.poolScriptMs : actAt + 2_000;
    return {
      script,
      startedAt,
      actAt: this.#random.pick([actAt, Infinity, endAt + 60_000]),
      endAt,
      succeeds: false,
    };
  }

  #act({ running }: Command): void {
    for (const one of running.filter(({ actAt }) => actAt <= this.#now)) {
      const { kind, machine } = one.script;
      one.actAt = Infinity;
      if (kind === "add") this.#make(machine, false);
      else this.#delete(machine, one.startedAt);
    }
  }

  #delete(number: number, decidedAt: number): void {
    const worker = this.#workerOf(number);
    const joinedAt = this.machines.get(number)?.joinedAt ?? Infinity;
    // A machine may join in the moment in which it is given up. It is then lost like any other.
    assert(!worker || joinedAt >= decidedAt, `${number} is removed without a drain`);
    if (worker) this.cluster.lose(worker.number);
    this.machines.delete(number);
  }

  #reap(command: Command): void {
    for (const one of command.running.filter(({ endAt }) => endAt <= this.#now)) {
      this.#abandon(one);
      command.keeper?.ended(this.#now, one.script, one.succeeds);
    }
    command.running = command.running.filter(({ endAt }) => endAt > this.#now);
  }

  #endLease(command: Command): void {
    for (const one of command.running.splice(0)) this.#abandon(one);
    command.keeper = undefined;
  }

  /** The cloud may already have the request of a script that ends. */
  #abandon({ script, actAt }: Running): void {
    if (script.kind !== "add" || actAt === Infinity || !this.#happens("a late add", 0.7)) return;
    this.#lateAdds.push({
      machine: script.machine,
      at: this.#now + this.#random.between(0, 300_000),
    });
  }
}
