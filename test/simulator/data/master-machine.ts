// What a master's machine has for blobs and for their retention: its copies, its clock, and the clock's saved
// readings. All of it outlives the master's processes.

import { ConservativeClock, type Readings } from "../../../src/lib/conservative-clock.ts";
import { lastKnownWall } from "../../../src/master/storage/disk/retention.ts";
import type { State } from "../../../src/core/state.ts";
import type { Process } from "../process.ts";
import { BlobDisk } from "./disk.ts";

const saveMs = 5_000;

export class MasterMachine {
  readonly host: string;
  readonly disk = new BlobDisk();
  #readings: Readings | undefined;
  #errorMs = 0;
  #process: Process | undefined;

  constructor(host: string) {
    this.host = host;
  }

  /** Without readings, a master must trust the earlier of its own clock and the journal's. */
  get hasReadings(): boolean {
    return this.#readings !== undefined;
  }

  /** Starts the clock by which a new process deletes, as master.ts does. */
  boot(process: Process, state: State): ConservativeClock {
    this.#process = process;
    process.wallOffset += this.#errorMs;
    const clock = new ConservativeClock(process.clock, this.#readings);
    clock.beginAt(lastKnownWall(state) ?? process.clock.wall());
    const save = () => {
      this.#readings = clock.saved();
      process.clock.after(saveMs, save);
    };
    save();
    return clock;
  }

  /** Sets how far the machine's clock is ahead. */
  setClock(errorMs: number): void {
    if (this.#process) this.#process.wallOffset += errorMs - this.#errorMs;
    this.#errorMs = errorMs;
  }

  replace(): void {
    this.disk.destroy([...this.disk.files]);
    this.#readings = undefined;
    this.setClock(0);
  }
}
