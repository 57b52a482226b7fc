// Reduces the output of strace to the system calls that one command costs.

import { basename } from "node:path";
import type { Counts } from "./recorded-list.ts";

/** How often these occur depends on the scheduler or the garbage collector. */
const unsteadyCalls =
  /^(futex|epoll_|io_uring_|sched_|clock_|restart_|rt_sigreturn|getpid|getrusage|brk|m(map|unmap|remap|protect|advise))/;

/** How often these are used depends on the time that a command takes, or on the machine's other processes. */
const unsteadyFiles = [
  // Messages share a write if they are close in time, and threads wake each other through the others.
  /^(socket|pipe|anon_inode):/,
  // The slot lists processes and reads CPU times only after an interval, and the worker polls its memory.
  /^\/(proc(?!\/self\/fd\/)|sys)\b/,
  // Short logs are written and pushed on timers.
  /\/logs\/short\b/,
];

/**
 * Returns the calls by "process call file", for a trace in which `program` ran many times, one after another. The
 * median leaves out the start and periodic work. A thread without an owner is a child, and counts until its exec.
 */
export function typicalCalls(
  trace: string,
  program: string,
  ownerOf: ReadonlyMap<number, string>,
): Counts {
  const samples: Counts[] = [];
  const executed = new Set<string>();
  for (const [, thread = "", call = "", args = ""] of trace.matchAll(/^(\d+) +(\w+)\((.*)$/gm)) {
    const file = fileIn(args);
    if (executed.has(thread) || isUnsteady(call, file, args)) continue;
    if (call === "execve" && file === program) {
      executed.add(thread);
      samples.push(new Map());
    }
    const owner = ownerOf.get(Number(thread)) ?? "child";
    const name = `${owner} ${call} ${basename(file).replace(/[\da-f]{16,}|\d+/g, "N")}`.trim();
    const sample = samples.at(-1);
    sample?.set(name, (sample.get(name) ?? 0) + 1);
  }
  const counts: Counts = new Map();
  for (const name of new Set(samples.flatMap((sample) => [...sample.keys()]))) {
    const ascending = samples.map((sample) => sample.get(name) ?? 0).sort((a, b) => a - b);
    const median = ascending[Math.floor(samples.length / 2)];
    if (median) counts.set(name, median);
  }
  return counts;
}

/** The first argument is a path, or a descriptor with its path in angle brackets. */
function fileIn(args: string): string {
  const [, ofDescriptor, path] = /^(?:\d+<(.*?)>|(?:AT_FDCWD[^"]*)?"(.*?)")/.exec(args) ?? [];
  return ofDescriptor ?? path ?? "";
}

function isUnsteady(call: string, file: string, args: string): boolean {
  // Output may arrive together with its end, or before it.
  if (call === "read" && /\/pipe-\d+/.test(file)) return true;
  // A slot looks for the command's group only if it has listed the processes.
  if (call === "kill" && /^-\d+, 0\b/.test(args)) return true;
  return unsteadyCalls.test(call) || unsteadyFiles.some((pattern) => pattern.test(file));
}
