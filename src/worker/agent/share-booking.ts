// Books amounts for the attempts that can share slots (H2). It counts attempts and not processes, exactly as the
// leader does. So whatever the leader has booked also fits here, however the attempts are spread.

import { type AwakeCounts, countAwake } from "../../protocol/compute/mixing.ts";
import type { NeedList, WorkerResources } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";

export interface BookingOptions {
  readonly room: WorkerResources;
  /** `sharedSlots` is the sum over all bookings. */
  readonly pool: { sharedSlots: number; readonly hasFreeSlot: boolean };
}

interface Booking {
  readonly needs: NeedList;
  readonly awake: AwakeCounts;
  slots: number;
}

export class ShareBookings {
  readonly #o: BookingOptions;
  /** By `shareKey`. */
  readonly #bookings = new Map<string, Booking>();

  constructor(options: BookingOptions) {
    this.#o = options;
  }

  /** The places that are free in the booked slots. */
  openPlaces({ shareKey, descriptor: { perSlot = 1 } }: WorkerJob): number {
    const booking = this.#bookings.get(shareKey);
    return booking ? booking.slots * perSlot - (booking.awake.get(perSlot) ?? 0) : 0;
  }

  /** How many attempts like the job's can start now: the open places, or else those of one more slot. */
  places(job: WorkerJob): number {
    const { room, pool } = this.#o;
    const open = this.openPlaces(job);
    if (open > 0) return open;
    return room.fits(job.needs) && pool.hasFreeSlot ? (job.descriptor.perSlot ?? 1) : 0;
  }

  /** Counts an attempt that starts or wakes, or with -1 one that ends or falls asleep. One that wakes may overdraw. */
  count(job: WorkerJob, change: 1 | -1): void {
    const { room, pool } = this.#o;
    const booking = this.#bookings.get(job.shareKey) ?? this.#add(job);
    const before = booking.slots;
    booking.slots = countAwake(booking.awake, job.descriptor.perSlot ?? 1, change);
    if (booking.slots === before) return;
    pool.sharedSlots += change;
    if (change > 0) room.takeBack(booking.needs);
    else room.lend(booking.needs);
    if (booking.slots === 0) this.#bookings.delete(job.shareKey);
  }

  #add({ shareKey, needs }: WorkerJob): Booking {
    const booking: Booking = { needs, awake: new Map(), slots: 0 };
    this.#bookings.set(shareKey, booking);
    return booking;
  }
}
