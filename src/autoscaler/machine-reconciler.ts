// Reconciles a pool's machines with the desired number, by deciding which scripts `skein autoscale` runs. It has no
// clock and does no I/O, and lives as long as one lease.
//
// A machine is identified only by its name, and the reconciler persists nothing. Three rules make that safe:
// - A name is added only when it is known to have no machine. A new reconciler does not know that of any name, so it
//   removes every name that has no worker. A failed `add` may have created a machine, so its name is removed too.
// - At most one script runs for a name at a time.
// - A cloud may carry out a request after its script was killed. So if the outcome of a name's last `add` is unknown,
//   the name is removed a second time later, unless its machine has joined by then.
//
// Those rules assume that nobody else uses the names (machine-names.ts). That does not hold for an inherited name, so it
// is removed only while the leader lists its worker.

import { exponentialMs } from "../lib/backoff.ts";
import { limits } from "../protocol/limits.ts";
import type { PoolHeartbeat, PoolOrders } from "../protocol/services/pool-routes.ts";
import { isInherited } from "./machine-names.ts";
import type { ScalingTimes } from "./times.ts";

export interface Script {
  readonly kind: "add" | "remove";
  readonly machine: number;
  /** `check`: the name probably has no machine. `late`: its machine did not join. `ended`: its worker has left. */
  readonly why: "wanted" | "check" | "late" | "ended";
}

type Removal = Exclude<Script["why"], "wanted">;

type Name =
  /** `removed` is the incarnation of its last worker, which the leader may still list. */
  | { readonly kind: "free"; readonly checkAt: number; readonly removed?: string | undefined }
  | { readonly kind: "adding" }
  | { readonly kind: "asked"; readonly until: number }
  | { readonly kind: "joined" }
  | SurplusMachine;

interface SurplusMachine {
  readonly kind: "unwanted" | "removing";
  readonly why: Removal;
  readonly incarnation?: string;
  /** An `add` of this name may still be carried out. */
  readonly mayStillAppear: boolean;
  readonly failures: number;
  readonly dueAt: number;
}

export class MachineReconciler {
  readonly #max: number;
  readonly #times: ScalingTimes;
  readonly #names = new Map<number, Name>();
  /** When each name last failed. Such a name is tried last, in case the cloud refuses only this one. */
  readonly #failedAt = new Map<number, number>();
  /** The number of consecutive failures to start or to join. Machines that fail together count once. */
  #failures = 0;
  #addAt = -Infinity;
  #trouble: PoolHeartbeat["trouble"] = null;
  #listed = new Map<number, PoolOrders["workers"][number]>();

  constructor(max: number, times: ScalingTimes) {
    this.#max = max;
    this.#times = times;
    for (let machine = 1; machine <= max; machine++)
      this.#names.set(machine, unwanted("check", true));
  }

  /** Whether every machine that it knows of has a worker, so that the leader knows of it too. */
  get isSettled(): boolean {
    return this.#names.values().every(({ kind }) => kind === "free" || kind === "joined");
  }

  /** Returns the fields for the next heartbeat. */
  report(): Pick<PoolHeartbeat, "adding" | "asked" | "removed" | "trouble"> {
    const removed = [...this.#listed.values()].filter((one) => this.#isRemoved(one));
    const [stuck] =
      [...this.#names].find(([, name]) => "failures" in name && name.failures > 0) ?? [];
    return {
      adding: this.#all("adding"),
      asked: this.#all("asked"),
      removed: removed.map(({ machine, incarnation }) => ({ machine, incarnation })),
      trouble: stuck === undefined ? this.#trouble : { kind: "remove", machine: stuck },
    };
  }

  /** Takes the leader's answer, and returns the scripts to start. Each must be reported to `ended`. */
  follow(now: number, { wanted, workers }: Pick<PoolOrders, "wanted" | "workers">): Script[] {
    this.#listed = new Map(workers.map((worker) => [worker.machine, worker]));
    for (const machine of new Set([...this.#names.keys(), ...this.#listed.keys()])) {
      this.#names.set(machine, this.#updated(now, machine));
    }
    const room = limits.poolScriptsMax - this.#all("adding").length - this.#all("removing").length;
    const scripts = [...this.#additions(now, wanted), ...this.#removals(now)].slice(0, room);
    for (const { machine } of scripts) {
      const name = this.#names.get(machine);
      this.#names.set(
        machine,
        name?.kind === "unwanted" ? { ...name, kind: "removing" } : { kind: "adding" },
      );
    }
    return scripts;
  }

  ended(now: number, { machine }: Script, succeeded: boolean): void {
    const name = this.#names.get(machine);
    if (name?.kind === "adding") {
      const asked = { kind: "asked", until: now + this.#times.poolJoinMs } as const;
      this.#names.set(machine, succeeded ? asked : unwanted("check", true));
      if (!succeeded) this.#failed(now, "add", machine);
    } else if (name?.kind === "removing" && succeeded) {
      const checkAt = name.mayStillAppear ? now + this.#times.poolJoinMs : Infinity;
      this.#names.set(machine, { kind: "free", checkAt, removed: name.incarnation });
    } else if (name?.kind === "removing") {
      const dueAt = now + this.#delayMs(name.failures);
      this.#names.set(machine, { ...name, kind: "unwanted", failures: name.failures + 1, dueAt });
    }
  }

  #updated(now: number, machine: number): Name {
    const name = this.#names.get(machine) ?? { kind: "joined" };
    const worker = this.#listed.get(machine);
    if (name.kind === "adding" || name.kind === "removing") return name;
    if (worker && this.#isRemoved(worker)) return name;
    if (worker?.state === "ended") {
      const { incarnation } = worker;
      if (name.kind === "unwanted") return { ...name, why: "ended", incarnation };
      return { ...unwanted("ended", true), incarnation };
    }
    if (worker) {
      if (name.kind === "asked") [this.#failures, this.#addAt, this.#trouble] = [0, now, null];
      return { kind: "joined" };
    }
    if (isInherited(machine)) return { kind: "free", checkAt: Infinity };
    if (name.kind === "joined") return unwanted("ended", true);
    if (name.kind === "free" && now >= name.checkAt) return unwanted("check", false);
    if (name.kind !== "asked" || now < name.until) return name;
    this.#failed(now, "join", machine);
    return unwanted("late", true);
  }

  #additions(now: number, wanted: number): Script[] {
    const isUp = (machine: number) => this.#listed.get(machine)?.state === "up";
    const coming = [...this.#all("adding"), ...this.#all("asked")].filter(
      (one) => !this.#listed.has(one),
    );
    const missing = wanted - [...this.#listed.keys()].filter(isUp).length - coming.length;
    if (missing <= 0 && coming.length === 0) this.#trouble = null;
    const free = this.#all("free").filter((machine) => !this.#listed.has(machine));
    // Names above the maximum are left from a command with a larger one, and their machines count too.
    const room = this.#max - (this.#names.size - free.length);
    // After a failure, only one machine is added at a time, so that a broken image is not paid for twenty times.
    const most = this.#failures === 0 ? room : Math.min(room, 1 - coming.length);
    if (now < this.#addAt) return [];
    const hasFailed = (machine: number) =>
      Number(now - (this.#failedAt.get(machine) ?? -Infinity) < this.#times.poolRetryMaxMs);
    return free
      .filter((machine) => machine <= this.#max)
      .toSorted((a, b) => hasFailed(a) - hasFailed(b) || a - b)
      .slice(0, Math.max(0, Math.min(missing, most)))
      .map((machine) => ({ kind: "add", machine, why: "wanted" }));
  }

  /** Machines that cost money are removed before names that probably have no machine. */
  #removals(now: number): Script[] {
    return [...this.#names]
      .flatMap(([machine, name]): Script[] =>
        name.kind === "unwanted" && now >= name.dueAt
          ? [{ kind: "remove", machine, why: name.why }]
          : [],
      )
      .toSorted((a, b) => Number(a.why === "check") - Number(b.why === "check"));
  }

  #failed(now: number, kind: "add" | "join", machine: number): void {
    this.#failedAt.set(machine, now);
    this.#trouble = { kind, machine };
    // Machines that fail together count as one failure.
    if (now >= this.#addAt) this.#addAt = now + this.#delayMs(this.#failures++);
  }

  #delayMs(failures: number): number {
    const { poolRetryMs: firstMs, poolRetryMaxMs: maxMs } = this.#times;
    return exponentialMs(failures, { firstMs, maxMs });
  }

  #isRemoved({ machine, incarnation, state }: PoolOrders["workers"][number]): boolean {
    const name = this.#names.get(machine);
    return (
      name?.kind === "free" &&
      name.removed === incarnation &&
      (state === "ended" || state === "away")
    );
  }

  #all(kind: Name["kind"]): number[] {
    const found: number[] = [];
    for (const [machine, name] of this.#names) if (name.kind === kind) found.push(machine);
    return found;
  }
}

function unwanted(why: Removal, mayStillAppear: boolean): SurplusMachine {
  return { kind: "unwanted", why, mayStillAppear, failures: 0, dueAt: -Infinity };
}
