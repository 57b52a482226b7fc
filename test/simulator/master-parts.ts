// The types of a simulated master's parts. master-wiring.ts creates them.

import type { ClientWatch } from "../../src/master/api/jobs/client-watch.ts";
import type { PerformingParts } from "../../src/master/deciding/perform.ts";
import type { ReadGate } from "../../src/master/deciding/loop/read-gate.ts";
import type { JournalTail } from "../../src/master/deciding/loop/tail.ts";
import type { IsolationWatch } from "../../src/master/masters/leading/isolation-watch.ts";
import type { ReachWatch } from "../../src/master/masters/leading/reach-watch.ts";
import type { ProgressWatch } from "../../src/master/health/progress/progress-watch.ts";
import type { SimDisk } from "./disk.ts";
import type { EngineLink } from "./journal.ts";
import type { MasterStore } from "./objects/master-store.ts";

/** The machine as a master's process sees it. */
export interface MasterMachine {
  readonly id: string;
  readonly address: string;
  readonly clockRate: number;
  /** How often the machine has started. */
  readonly boots: number;
  readonly engine: EngineLink;
  readonly disk: SimDisk;
  /** Ends the master's current process. */
  halt(why: Error): void;
}

export interface Parts extends PerformingParts {
  readonly store?: MasterStore;
  readonly tail: JournalTail;
  readonly watch: ClientWatch;
  readonly reachWatch: ReachWatch;
  readonly isolationWatch: IsolationWatch;
  readonly gate: ReadGate;
  readonly progress: ProgressWatch;
  begin(): void;
}
