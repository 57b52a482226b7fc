/** The task of the steady load. It sleeps, so that many clusters fit on one machine. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

/** What goes wrong outside the task's code. */
export interface Mishap {
  /** The default is every worker. */
  readonly on?: string;
  /** The share of attempts that it hits. The default is all. */
  readonly share?: number;
  readonly error?: string;
  readonly signal?: NodeJS.Signals;
  readonly delayMs?: number;
}

export interface Frame {
  readonly ms: number;
  /** A file that contains a Mishap, if it exists. */
  readonly mishap: string;
}

export const render = defineTask({
  name: "render",
  retry: { attempts: 3, backoff: "1s" },
  run: async (frame: Frame, { worker }) => {
    const { on = worker, share = 1, error, signal, delayMs = 0 } = read(frame.mishap);
    await sleep(frame.ms);
    if (on !== worker || Math.random() >= share) return frame.ms;
    if (error !== undefined) throw new Error(error);
    if (signal !== undefined) process.kill(process.pid, signal);
    await sleep(delayMs);
    return frame.ms + delayMs;
  },
});

function read(file: string): Mishap {
  try {
    // Only `spoil` in scene.ts writes the file.
    return JSON.parse(readFileSync(file, "utf8")) as Mishap;
  } catch {
    return {}; // Nothing is wrong.
  }
}
