// The real `StoreTerm` of one master's process, over calls that are late, fail, or lose their answers.

import type { StoreLocation } from "../../../src/core/store/list.ts";
import type { Loop } from "../../../src/master/deciding/loop/loop.ts";
import type { Done, LocationCalls } from "../../../src/master/storage/store/store-ports.ts";
import { StoreTerm, type Upload } from "../../../src/master/storage/store/store-term.ts";
import type { Process } from "../process.ts";
import type { SimObjects } from "../world.ts";

export class MasterStore {
  term: StoreTerm | undefined;
  readonly #objects: SimObjects;
  readonly #process: Process;
  readonly #loop: Loop;
  /** The highest cluster time that this term has read. A rebuild sets the loop's time back to that of the last batch. */
  #readAt = 0;

  constructor(objects: SimObjects, process: Process, loop: Loop) {
    this.#objects = objects;
    this.#process = process;
    this.#loop = loop;
  }

  elected(): void {
    const { world, random, rows, onMasters, counts } = this.#objects;
    const { clock, name } = this.#process;
    this.deposed();
    this.#readAt = 0;
    const term: StoreTerm = new StoreTerm({
      clock,
      retentionClock: clock,
      log: world.log(name),
      loop: this.#watchedLoop(),
      locations: { database: this.#place("database"), bucket: this.#place("bucket") },
      random: () => random.hex(16),
      checkpointKeys: (done) => this.call(() => [...rows], done),
      refill: (hash, done) => {
        if (!onMasters.has(hash)) return done();
        counts.refills++;
        term.secure(this.upload(hash, "database"), done);
      },
      struck() {},
    });
    this.term = term;
  }

  deposed(): void {
    this.term?.stop();
    this.term = undefined;
  }

  upload(hash: string, place: StoreLocation): Upload {
    return { hash, place, size: 1, put: (key, done) => this.#place(place).touch(key, done) };
  }

  /** A call may take effect after it has failed, and after its process has died. */
  call<T>(effect: () => T, done: Done<T>): void {
    const objects = this.#objects;
    const { world, random, counts } = objects;
    const happens = (odds: number) => !world.calm && random.chance(odds);
    const ms = () => random.float() * (happens(0.08) ? objects.lateMs : 30);
    const answer = (result: T | Error) => this.#process.later(ms(), "store", () => done(result));
    const fails = happens(0.1);
    if (fails) answer(new Error("the store is away"));
    if (fails && random.chance(0.5)) return;
    world.timeline.after(ms(), "store call", () => {
      if (fails) counts.lostAnswers++;
      if (world.leader && world.leader.life?.process !== this.#process) counts.callsOfOldLeaders++;
      const result = effect();
      if (!fails) answer(result);
    });
  }

  #watchedLoop(): Pick<Loop, "peek" | "read" | "request" | "time"> {
    const loop = this.#loop;
    return {
      peek: loop.peek.bind(loop),
      request: loop.request.bind(loop),
      time: loop.time.bind(loop),
      read: (select, done) =>
        loop.read((state, time) => {
          this.#readAt = Math.max(this.#readAt, time);
          return select(state, time);
        }, done),
    };
  }

  #place(place: StoreLocation): LocationCalls {
    const objects = this.#objects;
    const held = objects.held[place];
    return {
      address: place,
      graceMs: objects.graceMs(place),
      touch: (key, done) => this.call(() => void held.add(key), done),
      exists: (key, done) => this.call(() => held.has(key), done),
      list: (prefix, done) => this.call(() => objects.list(place, prefix), done),
      delete: (keys, done) => {
        const time = Math.max(this.#readAt, this.#loop.time());
        this.call(() => objects.delete(place, keys, time), done);
      },
    };
  }
}
