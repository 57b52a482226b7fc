// Notifies the core when a schedule is due. It runs while this master leads, and keeps nothing that the next leader would
// need, because what is due follows from the state and the wall clock.
//
// - Timers follow the monotonic clock, which misses a step of the wall clock and may stand still while a laptop
//   sleeps. So the planner never waits longer than `scheduleLookMs`.
// - It reads all schedules only when one of them may be due. Any other poll compares two numbers.
// - It asks for a few runs at a time, so that other requests get their turns when thousands are due at midnight.

import { hasSteppedBack } from "../../../core/schedules/change.ts";
import { isActive, needsFiring, type Fired } from "../../../core/schedules/fire.ts";
import type { State } from "../../../core/state.ts";
import type { Schedule } from "../../../core/schedules/schedule.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { calendar } from "./calendar.ts";

export interface PlannerPorts {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "rebuilding" | "peek" | "request">;
  newJobId(): string;
  /** True while the journal is too full for the new work of any queue. Runs then wait, as they do without a leader. */
  isFull(): boolean;
}

export class Planner {
  /** The times that came due while this master led, by what became of them. */
  readonly totals = { started: 0, late: 0, overlap: 0, refused: 0 };
  readonly #ports: PlannerPorts;
  /** No schedule waits for an earlier time than `nextWall`, and none was planned after `plannedWall`. */
  #bounds = { nextWall: 0, plannedWall: 0 };
  /** The names that are due and have not been asked for yet. */
  #due: string[] = [];
  #inFlight = 0;
  #cancel: CancelTimer = () => {};

  constructor(ports: PlannerPorts) {
    this.#ports = ports;
  }

  /** Call this when this master is elected, and when its state has been rebuilt. */
  start(): void {
    this.#bounds.nextWall = 0;
    this.#pollIn(0);
  }

  changed(name: string): void {
    const { nextWall } = this.#bounds;
    this.#ports.loop.peek((state) => this.#include(state, state.schedules.get(name)));
    if (this.#bounds.nextWall < nextWall) this.#pollIn(0);
  }

  stop(): void {
    this.#cancel();
    this.#due = [];
  }

  #pollIn(ms: number): void {
    this.#cancel();
    const { clock, loop } = this.#ports;
    if (loop.leads && this.#inFlight === 0) this.#cancel = clock.after(ms, () => this.#poll());
  }

  #poll(): void {
    const { clock, loop } = this.#ports;
    if (!loop.leads) return;
    if (loop.rebuilding || this.#ports.isFull()) return this.#pollIn(limits.scheduleLookMs);
    const wall = Math.floor(clock.wall());
    if (this.#due.length === 0 && this.#mayBeDue(wall))
      loop.peek((state) => this.#read(state, wall));
    if (this.#due.length > 0) return loop.peek((state) => this.#fire(state));
    const { nextWall } = this.#bounds;
    if (nextWall < Infinity) this.#pollIn(Math.min(nextWall - wall, limits.scheduleLookMs));
  }

  #mayBeDue(wall: number): boolean {
    const { nextWall, plannedWall } = this.#bounds;
    return nextWall <= wall || hasSteppedBack(plannedWall, wall);
  }

  #read(state: State, wall: number): void {
    this.#bounds = { nextWall: Infinity, plannedWall: 0 };
    for (const schedule of state.schedules.values()) {
      if (needsFiring(state, schedule, wall)) this.#due.push(schedule.name);
      this.#include(state, schedule);
    }
  }

  #include(state: State, schedule: Schedule | undefined): void {
    if (!schedule || !isActive(state, schedule)) return;
    const { nextWall, plannedWall } = schedule;
    const bounds = this.#bounds;
    bounds.nextWall = Math.min(bounds.nextWall, nextWall);
    bounds.plannedWall = Math.max(bounds.plannedWall, plannedWall);
  }

  #fire({ schedules }: State): void {
    const names = this.#due.splice(0, limits.scheduleRunsAtOnce);
    let wasRefused = false;
    const done = (answer: Fired): void => {
      if (!answer.ok) wasRefused = true;
      else if (answer.outcome !== "nothing") this.totals[answer.outcome]++;
      // A schedule whose request was refused is still due, and asking again at once would not help.
      if (--this.#inFlight === 0) this.#pollIn(wasRefused ? limits.scheduleLookMs : 0);
    };
    this.#inFlight = names.length;
    for (const name of names) {
      const request = { kind: "fire", name, id: this.#ports.newJobId(), calendar } as const;
      this.#ports.loop.request(request, schedules.get(name)?.bytes ?? 256, done);
    }
  }
}
