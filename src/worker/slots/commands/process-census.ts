// Narrows down which processes a command may have started.
//
// Listing /proc before and after a short command costs as much as the command, and more on a busy machine. But Linux
// allocates pids in ascending order, so everything that a command starts has a pid between its own and the newest.
// That holds until the pids wrap around, so a listing, and that reasoning, are trusted only for `freshMs`.

import { openSync, readSync } from "node:fs";
import { systemClock } from "../../../lib/clock.ts";
import { listPids } from "../common/process-tree.ts";

/** Linux has at least 1,024 pids per CPU by default, and no CPU starts that many processes in this time. */
const freshMs = 100;
/** Beyond this number of new pids, a listing is cheaper. */
const probesMax = 64;

export interface CensusPorts {
  readonly now: () => number;
  readonly listPids: () => readonly string[];
  /** The pid that was allocated last, or 0 if the system does not say. */
  readonly newestPid: () => number;
}

export class ProcessCensus {
  readonly #ports: CensusPorts;
  #before: ReadonlySet<string> = new Set();
  #listedAt = -Infinity;
  #begunAt = -Infinity;

  constructor(ports: CensusPorts = { now: () => systemClock.now(), listPids, newestPid }) {
    this.#ports = ports;
  }

  /** Call this before each command starts. */
  begin(): void {
    this.#begunAt = this.#ports.now();
    if (this.#begunAt - this.#listedAt < freshMs) return;
    this.#before = new Set(this.#ports.listPids());
    this.#listedAt = this.#begunAt;
  }

  /** Pids from before the command's start. They include whatever earlier commands have left. */
  get before(): ReadonlySet<string> {
    return this.#before;
  }

  /** Returns true if no process started since `leader` belongs to its command, and false if that is uncertain. */
  rulesOutLeftovers(leader: number, isOwn: (pid: string) => boolean): boolean {
    if (this.#probe(leader, isOwn)) return true;
    // A leftover may be slow to die, and must not be blamed on the next command.
    this.#listedAt = -Infinity;
    return false;
  }

  #probe(leader: number, isOwn: (pid: string) => boolean): boolean {
    let probed = leader;
    // A process may fork and exit just before it is probed, so this repeats until no pid has been added.
    while (this.#ports.now() - this.#begunAt < freshMs) {
      const newest = this.#ports.newestPid();
      if (newest === probed) return true;
      if (newest < probed || newest > leader + probesMax) return false;
      while (probed < newest) if (isOwn(String(++probed))) return false;
    }
    return false;
  }
}

const digits = Buffer.alloc(16);
let newestPidFd: number | undefined;

/** /proc/loadavg has this number too, but some container runtimes emulate that file. */
function newestPid(): number {
  try {
    newestPidFd ??= openSync("/proc/sys/kernel/ns_last_pid", "r");
    const length = readSync(newestPidFd, digits, 0, digits.length, 0);
    return Number(digits.toString("latin1", 0, length)) || 0;
  } catch {
    // This is not Linux, or its kernel was built without the file.
    return 0;
  }
}
