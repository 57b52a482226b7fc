// Lowers the CPU priority of tasks, so that calls to replicas take precedence (V11). Only root could raise it again.
//
// Linux keeps a nice value for each thread. With autogroups it also shares the processor evenly between
// sessions, whatever their threads' values are, and each slot and each command has a session of its own.

import { writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { threadsOf, treeOf } from "./process-tree.ts";

const taskNice = 10;
/** The kernel lets users other than root change one autogroup every 100 ms. */
const autogroup = { againMs: 110, triesMax: 50 };

/** Lowers a slot and everything that it has started. What these start later inherits the value. */
export function lowerPriority(slot: number): void {
  for (const pid of treeOf(slot)) {
    for (const thread of new Set([pid, ...threadsOf(pid)])) {
      try {
        if (getPriority(thread) < taskNice) setPriority(thread, taskNice);
      } catch {
        // The thread has ended, or its program has changed its user.
      }
    }
    lowerSession(pid);
  }
}

/** A slot calls this for a command that it has started in a new session. */
export function passOnPriority(command: number): void {
  if (getPriority() >= taskNice) lowerSession(command);
}

function lowerSession(pid: number, tries = 1): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(taskNice));
  } catch (error) {
    // Any other error means that the process has exited, or that this kernel has no autogroups.
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || tries >= autogroup.triesMax) return;
    setTimeout(() => lowerSession(pid, tries + 1), autogroup.againMs).unref();
  }
}
