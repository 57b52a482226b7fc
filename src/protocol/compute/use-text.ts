// The words for measured use, for the command line and the dashboard.

import { commandLine } from "../command-line.ts";
import { count, duration, plural, shortId, sizeText } from "../text.ts";
import type { AttemptUse, JobUseView } from "./use-view.ts";

export function useLines(use: JobUseView): [name: string, text: string][] {
  const { reserved, jobs, cpu, memory } = use;
  const [cores = 0, mib = 0] = [reserved["cpu"], reserved["memory"]];
  const ofCores = `of ${cores} ${cores === 1 ? "core" : "cores"}`;
  const among =
    jobs === undefined || jobs < 2 ? "" : ` in the last ${count(jobs)} jobs of its name`;
  const isOne =
    among === "" && (cpu?.attempts ?? 1) === 1 && memory?.medianBytes === memory?.peakBytes;
  const basis = isOne ? "" : ` (median of ${plural(cpu?.attempts ?? 0, "attempt")}${among})`;
  const whose = memory && (among ? `job ${shortId(memory.job)}` : `task ${memory.task}`);
  const most = memory ? `${sizeText(memory.peakBytes)} at most` : "unknown";
  const peaks =
    !memory || isOne ? most : `${sizeText(memory.medianBytes)} median, ${most} (${whose})`;
  const ofMemory = mib > 0 ? `of ${sizeText(mib * 2 ** 20)}` : "none reserved";
  return [
    ["cpu", cpu ? `${coresText(cpu.medianCores)} ${ofCores} used${basis}` : `unknown, ${ofCores}`],
    ["memory", `${peaks}, ${ofMemory}${use.ranOutOfMemory ? "; an attempt ran out of it" : ""}`],
  ];
}

/** An option to paste, and the rest of its sentence. */
export function adviceText({ amounts, room }: NonNullable<JobUseView["advice"]>): [string, string] {
  const words = Object.entries(amounts).map(
    ([name, n]) => `${name}=${n}${name === "memory" ? "MiB" : ""}`,
  );
  const effect =
    !room || room.now === room.advised
      ? "would match what was used"
      : `would fit ${count(room.advised)} at once on the workers, instead of ${count(room.now)}`;
  return [commandLine(["--needs", ...words]), effect];
}

/** "1.9 s (1.0 cores)" */
export function cpuText({ cpuMs, runMs }: AttemptUse = {}): string {
  if (cpuMs === undefined || runMs === undefined) return "unknown";
  // The kernel counts in steps of 10 ms.
  return cpuMs < 10 ? "under 10 ms" : `${duration(cpuMs)} (${coresText(cpuMs / runMs)} cores)`;
}

export function peakText({ peakBytes }: AttemptUse = {}): string {
  return peakBytes === undefined ? "unknown" : sizeText(peakBytes);
}

export function coresText(cores: number): string {
  return cores < 0.1 ? "under 0.1" : cores.toFixed(1);
}
