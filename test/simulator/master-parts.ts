// What a simulated master is made of: types only. master-wiring.ts makes it.

import type { ClientWatch } from "../../src/master/api/client-watch.ts";
import type { Performer } from "../../src/master/loop/performing.ts";
import type { ReadGate } from "../../src/master/loop/read-gate.ts";
import type { Tail } from "../../src/master/replica/tail.ts";
import type { SimDisk } from "./disk.ts";
import type { EngineLink } from "./journal.ts";

/** The machine, as a life of a master on it knows it. */
export interface MasterMachine {
  readonly id: string;
  readonly address: string;
  readonly clockRate: number;
  /** How often the machine has started. */
  readonly boots: number;
  readonly engine: EngineLink;
  readonly disk: SimDisk;
  /** Ends the life that runs here. */
  halt(why: Error): void;
}

export interface Parts extends Performer {
  readonly tail: Tail;
  readonly watch: ClientWatch;
  readonly gate: ReadGate;
  begin(): void;
}
