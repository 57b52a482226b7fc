// One process of an application with a hosted worker. Its one shared slot is never killed, and each attempt in it runs
// in an ordinary simulated slot of its own.

import { permitsFor } from "../../../src/protocol/apps/permits.ts";
import type { JobDescriptor } from "../../../src/protocol/messages.ts";
import type { Manifest } from "../../../src/protocol/model/apps.ts";
import type { Hosted } from "../../../src/protocol/model/workers.ts";
import type { AppOffer, Slot } from "../../../src/worker/slots/executor.ts";
import type { SlotAttempt } from "../../../src/worker/slots/executor.ts";
import type { InnerSlot, SharedSlotOptions } from "../sharing/slot.ts";
import type { SimHosts } from "../world.ts";

interface HostOptions {
  readonly node: string;
  readonly id: string;
  readonly manifest: Manifest;
  readonly limits: Hosted;
  readonly offers: AppOffer["offers"];
}

export class HostProcess implements AppOffer {
  readonly id: string;
  readonly manifest: Manifest;
  readonly offers: AppOffer["offers"];
  limits: Hosted;
  /** Set while its event loop is blocked. */
  unhealthyReason: string | undefined;
  readonly #hosts: SimHosts;
  readonly #node: string;
  readonly #awake = new Set<SlotAttempt>();

  constructor(hosts: SimHosts, { node, id, manifest, limits, offers }: HostOptions) {
    this.#hosts = hosts;
    this.#node = node;
    this.id = id;
    this.manifest = manifest;
    this.limits = limits;
    this.offers = offers;
  }

  startSlot(options: SharedSlotOptions): Slot {
    const { id, process, handlers } = options;
    const open = new Map<SlotAttempt, InnerSlot>();
    // The first attempts got their places before the slot was ready, perhaps under other limits.
    let isChecked = false;
    process.later(0, "hosted slot is ready", () => {
      handlers.onReady();
      process.later(1, "hosted slot is checked", () => void (isChecked = true));
    });
    return {
      id,
      pid: undefined,
      give: (attempts) => {
        for (const given of attempts) {
          this.#run(options, open, given);
          if (isChecked) this.#checkPlaces(given.job);
        }
      },
      drop: () => {},
      cancel: (given, code, graceMs) => open.get(given)?.cancel(given, code, graceMs),
      sleep: (given, on) => {
        if (on) this.#hosts.counts.lentPermits++;
        if (on) this.#awake.delete(given);
        else if (open.has(given)) this.#awake.add(given);
      },
      stop: () => {
        if (open.size === 0) process.later(0, "hosted slot ends", () => handlers.onExit("stopped"));
      },
    };
  }

  #run(options: SharedSlotOptions, open: Map<SlotAttempt, InnerSlot>, given: SlotAttempt): void {
    const { process, handlers } = options;
    const inner = options.startInner(given.job, {
      ...handlers,
      onOutcomes: (outcomes) => {
        inner.discard();
        open.delete(given);
        this.#awake.delete(given);
        handlers.onOutcomes(outcomes);
      },
      // The faults of ordinary slots hit the inner ones too, perhaps before their attempt has begun.
      onDropped: (dropped) => {
        open.delete(given);
        this.#awake.delete(given);
        handlers.onDropped(dropped);
      },
      onExit: () => {},
    });
    open.set(given, inner);
    this.#awake.add(given);
    inner.give([given]);
    const ms = this.#hosts.crashesAfterMs(given.job.id);
    if (ms === undefined) return;
    process.later(ms, "a job crashes its application", () => {
      if (open.has(given)) this.#hosts.world.killWorker(this.#node);
    });
  }

  /** Only an attempt that wakes, or a lowered limit, may leave more attempts awake than there are places. */
  #checkPlaces(started: JobDescriptor): void {
    const of = ({ task, queue }: JobDescriptor) => permitsFor(this.limits, { task, queue });
    const { key, limit } = of(started);
    const count = [...this.#awake].filter(({ job }) => of(job).key === key).length;
    this.#hosts.world.check(count <= limit, `S15: ${this.id} runs ${count} of ${limit} in ${key}`);
  }
}
