// Chooses the devices of each slot.
//
// - A slot leases its devices before it starts, and until its last process has exited. The amounts are free earlier,
//   so an attempt may fit and still have to wait in the queue.
// - The first member of a round chooses for all members on this worker, because each must know the others' devices.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { devicesText } from "../../protocol/compute/devices.ts";
import { limits } from "../../protocol/limits.ts";
import type { HeldDevices, WorkerLoad } from "../../protocol/messages.ts";
import type { Devices } from "../../protocol/model/workers.ts";
import type {
  DeviceLease,
  Executor,
  SlotAttempt,
  SlotHandlers,
  SlotOutcome,
} from "../slots/executor.ts";
import type { WorkerJob } from "./jobs.ts";

export type FirstAttempt = Pick<SlotAttempt, "task" | "attempt" | "round">;

interface Device {
  readonly kind: string;
  readonly name: string;
}

/** What was chosen for one slot, or for the members of one round. It lasts as long as any of its leases. */
interface Choice {
  readonly round?: string | undefined;
  readonly all: readonly Device[];
  /** The devices of each member that has not ended. A member whose slot dies early gets the same devices again. */
  readonly shares: Map<number, readonly Device[]>;
}

export class DevicePool {
  readonly #all: readonly Device[];
  readonly #leases = new Set<Lease>();
  readonly #means: LeaseMeans;

  constructor(offered: Devices, clock: Clock, onChange: () => void) {
    const kinds = Object.entries(offered);
    this.#all = kinds.flatMap(([kind, names]) => names.map((name) => ({ kind, name })));
    // The agent may be in the middle of a dispatch.
    this.#means = { clock, leases: this.#leases, changed: () => void clock.after(0, onChange) };
  }

  areNeededBy({ needs }: WorkerJob): boolean {
    return this.#all.some(({ kind }) => needs.some(([name]) => name === kind));
  }

  /**
   * Returns undefined while too few devices are free. `stopIdle` stops an idle slot that holds such a device, if there is
   * one.
   */
  lease(job: WorkerJob, first: FirstAttempt, stopIdle: StopIdle): Lease | undefined {
    const { task, attempt, round } = first;
    const leases = [...this.#leases];
    const made = round && leases.find(({ choice }) => choice.round === round.secret)?.choice;
    const choice = made ?? this.#choose(job, first, stopIdle);
    const own = choice?.shares.get(task);
    if (!choice || !own || leases.some((other) => other.own === own)) return undefined;
    return new Lease(own, choice, this.#means, { job: job.number, task, attempt });
  }

  #choose({ needs }: WorkerJob, { task, round }: FirstAttempt, stopIdle: StopIdle) {
    const workers = round?.workers;
    const ranks = workers?.flatMap((worker, rank) => (worker === workers[task] ? rank : [])) ?? [
      task,
    ];
    const shares = new Map<number, Device[]>(ranks.map((rank) => [rank, []]));
    for (const [kind, amount] of needs) {
      if (!this.#all.some((one) => one.kind === kind)) continue;
      const each = amount / 1_000;
      const freeSoon = () => this.#free(kind, ({ isEnding }) => !isEnding);
      while (freeSoon().length < each * ranks.length && stopIdle(kind));
      const free = this.#free(kind, () => true);
      if (free.length < each * ranks.length) return undefined;
      for (const share of shares.values()) share.push(...free.splice(0, each));
    }
    return { round: round?.secret, all: [...shares.values()].flat(), shares };
  }

  #free(kind: string, counts: (lease: Lease) => boolean): Device[] {
    const leases = [...this.#leases].filter(counts);
    const taken = new Set(
      leases.flatMap(({ own, choice }) => own.concat(...choice.shares.values())),
    );
    return this.#all.filter((one) => one.kind === kind && !taken.has(one));
  }

  /**
   * Leases the devices that an earlier worker's processes may still hold. If `names` is undefined, it leases all devices.
   */
  inherit(names: Devices | undefined): DeviceLease | undefined {
    const own = this.#all.filter(({ kind, name }) => !names || names[kind]?.includes(name));
    return own[0] && new Lease(own, { all: own, shares: new Map() }, this.#means);
  }

  get load(): Pick<WorkerLoad, "devices"> {
    const held = [...this.#leases].map(({ names, by, isEnding }) => ({
      names,
      isEnding,
      ...(by && { by }),
    }));
    return held.length === 0 ? {} : { devices: held };
  }

  get unhealthyReason(): string | undefined {
    const stuck = [...this.#leases].flatMap(({ own, isStuck }) => (isStuck ? own : []));
    if (stuck.length === 0) return undefined;
    return `a killed process has not exited and still holds ${devicesText(namesOf(stuck))}; reset the device, or restart the worker without it`;
  }
}

type StopIdle = (kind: string) => boolean;

interface LeaseMeans {
  readonly clock: Clock;
  readonly leases: Set<Lease>;
  readonly changed: () => void;
}

export class Lease implements DeviceLease {
  readonly own: readonly Device[];
  readonly choice: Choice;
  readonly names: Devices;
  readonly visible: Devices;
  by: HeldDevices["by"];
  isStuck = false;
  readonly #means: LeaseMeans;
  #timer: CancelTimer | undefined;

  constructor(own: readonly Device[], choice: Choice, means: LeaseMeans, by?: HeldDevices["by"]) {
    this.own = own;
    this.choice = choice;
    this.names = namesOf(own);
    this.visible = namesOf(choice.all);
    this.by = by;
    this.#means = means;
    means.leases.add(this);
  }

  get isEnding(): boolean {
    return this.#timer !== undefined;
  }

  /** Returns an executor for the one slot that gets these devices. */
  around(executor: Executor): Executor {
    return {
      start: (job, id, handlers) =>
        executor.start({ ...job, lease: this }, id, this.#watching(handlers)),
    };
  }

  #watching(handlers: SlotHandlers): SlotHandlers {
    return {
      ...handlers,
      onStarted: (given) => {
        this.by = { job: given.job.number, task: given.task, attempt: given.attempt };
        handlers.onStarted(given);
      },
      onOutcomes: (outcomes) => {
        for (const { task } of outcomes) this.choice.shares.delete(task);
        // A result from the cache was computed elsewhere.
        const named = (one: SlotOutcome) =>
          one.facts?.cache?.origin ? one : { ...one, facts: { ...one.facts, devices: this.names } };
        handlers.onOutcomes(outcomes.map(named));
      },
      onExit: (reason) => {
        this.release();
        handlers.onExit(reason);
      },
    };
  }

  ending(): void {
    const { clock, leases, changed } = this.#means;
    if (this.isEnding || !leases.has(this)) return;
    this.#timer = clock.after(limits.deviceExitMs, () => {
      this.isStuck = true;
      changed();
    });
    changed();
  }

  release(): void {
    this.#timer?.();
    if (this.#means.leases.delete(this)) this.#means.changed();
  }
}

function namesOf(devices: readonly Device[]): Devices {
  const names = new Map<string, string[]>();
  for (const { kind, name } of devices) names.set(kind, [...(names.get(kind) ?? []), name]);
  return Object.fromEntries(names);
}
