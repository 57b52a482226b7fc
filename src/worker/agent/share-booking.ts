// Books resources for the attempts that can share slots (H2). It counts attempts and not processes, exactly as the
// leader does. So whatever the leader has booked also fits here, however the attempts are spread over processes.

import {
  countAwake,
  permitsInMemory,
  permitsInSlots,
  type SharedSlots,
  timesReserved,
} from "../../protocol/compute/mixing.ts";
import type { WorkerResources } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";

export interface BookingOptions {
  readonly room: WorkerResources;
  /** `sharedSlots` is the sum over all bookings. */
  readonly pool: {
    sharedSlots: number;
    readonly hasFreeSlot: boolean;
    readonly isOverbooked: boolean;
  };
}

export class ShareBookings {
  readonly #o: BookingOptions;
  /** By `shareKey`. */
  readonly #bookings = new Map<string, SharedSlots>();

  constructor(options: BookingOptions) {
    this.#o = options;
  }

  /** The permits that are free in the booked slots. */
  openPermits({ shareKey, descriptor: { perSlot = 1, needs } }: WorkerJob): number {
    const { room, pool } = this.#o;
    if (pool.isOverbooked) return 0;
    const booking = this.#bookings.get(shareKey);
    const free = room.capacityOf("memory") - (room.used.get("memory") ?? 0);
    const memory = { needed: needs.amounts["memory"] ?? 0, free };
    return Math.min(permitsInSlots(booking, perSlot), permitsInMemory(booking, perSlot, memory));
  }

  /**
   * How many attempts of this job can start now: the free permits in booked slots, or else the permits of one more
   * slot.
   */
  permits(job: WorkerJob): number {
    const { room, pool } = this.#o;
    const open = this.openPermits(job);
    if (open > 0) return open;
    return room.fits(job.needs) && pool.hasFreeSlot ? (job.descriptor.perSlot ?? 1) : 0;
  }

  /**
   * Counts an attempt that starts or wakes (1), or that ends or falls asleep (-1). A waking attempt may exceed the
   * capacity.
   */
  count(job: WorkerJob, change: 1 | -1): void {
    const { room, pool } = this.#o;
    const booking = this.#bookings.get(job.shareKey) ?? { awake: new Map(), slots: 0 };
    const { slots } = booking;
    const before = job.needs.map(([name]) => timesReserved(booking, name));
    countAwake(booking, job.descriptor.perSlot ?? 1, change);
    if (booking.slots === 0) this.#bookings.delete(job.shareKey);
    else this.#bookings.set(job.shareKey, booking);
    pool.sharedSlots += booking.slots - slots;
    const changed = job.needs.filter(([name], i) => timesReserved(booking, name) !== before[i]);
    if (changed.length === 0) return;
    if (change > 0) room.takeBack(changed);
    else room.lend(changed);
  }
}
