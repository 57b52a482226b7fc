// Display text for measured use, for the command line and the dashboard.

import { commandLine } from "../text/shell/command-line.ts";
import type { Amounts } from "../protocol/model.ts";
import { amount, count, duration, plural, shortId, sizeText } from "../text/format.ts";
import type { Measured } from "../protocol/compute/slot-samples.ts";
import type { AttemptUse, JobUseView } from "../protocol/compute/use-view.ts";

export function useLines(use: JobUseView): [name: string, text: string][] {
  if (use.hosted) return [];
  const { reserved, jobs, cpu, memory } = use;
  const [cores = 0, mib = 0] = [reserved["cpu"], reserved["memory"]];
  const ofCores = `of ${cores} ${cores === 1 ? "core" : "cores"}`;
  const among =
    jobs === undefined || jobs < 2 ? "" : ` in the last ${count(jobs)} jobs with this name`;
  const isOne =
    among === "" && (cpu?.attempts ?? 1) === 1 && memory?.medianBytes === memory?.peakBytes;
  const basis = isOne ? "" : ` (median of ${plural(cpu?.attempts ?? 0, "attempt")}${among})`;
  const whose = memory && (among ? `job ${shortId(memory.job)}` : `task ${memory.task}`);
  const most = memory ? `${sizeText(memory.peakBytes)} peak` : "unknown";
  const peaks =
    !memory || isOne ? most : `${sizeText(memory.medianBytes)} median, ${most} (${whose})`;
  const ofMemory = mib > 0 ? `of ${sizeText(mib * 2 ** 20)}` : "none reserved";
  if (use.slot !== undefined) {
    const killed = use.ranOutOfMemory ? " A slot ran out of memory." : "";
    const each = `${cores} cpu${mib > 0 ? ` and ${sizeText(mib * 2 ** 20)}` : ""} per slot`;
    return [
      ["slot", slotText(use.slot) + killed],
      ["reserved", each],
    ];
  }
  return [
    ["cpu", cpu ? `${coresText(cpu.medianCores)} ${ofCores} used${basis}` : `unknown, ${ofCores}`],
    [
      "memory",
      `${peaks}, ${ofMemory}${use.ranOutOfMemory ? "; an attempt ran out of memory" : ""}`,
    ],
  ];
}

export function slotText(slot: JobUseView["slot"]): string {
  if (!slot) return "Usage is unknown. The leader retains the usage of busy slots for one hour.";
  const used = `${coresText(slot.cores)} cores and ${sizeText(slot.bytes)}`;
  // The slot of an app also has the attempts of tasks with another `perSlot`.
  const limit = slot.attempts > slot.perSlot ? "" : ` of ${count(slot.perSlot)}`;
  return `One slot with ${count(slot.attempts)}${limit} attempts used ${used}.`;
}

/** "0.7 cores of 2 reserved, and 410 MiB of 1 GiB". Without `reserved`, it is short enough for a table. */
export function measuredText(measured: Measured | undefined, reserved?: Amounts): string {
  if (!measured) return "unknown";
  const [cores, memory] = [(measured.cpu / 1_000).toFixed(1), amount("memory", measured.memory)];
  if (!reserved) return `${cores} cpu, ${memory}`;
  const of = (name: string, word = "") =>
    reserved[name] ? `of ${amount(name, reserved[name])}${word}` : "with none reserved";
  if (!reserved["cpu"] && !reserved["memory"])
    return `${cores} cores and ${memory}, with nothing reserved`;
  return `${cores} cores ${of("cpu", " reserved")}, and ${memory} ${of("memory")}`;
}

/** An option to paste, and the rest of its sentence. */
export function adviceText({ amounts, room }: NonNullable<JobUseView["advice"]>): [string, string] {
  const words = Object.entries(amounts).map(
    ([name, n]) => `${name}=${n}${name === "memory" ? "MiB" : ""}`,
  );
  const effect =
    !room || room.now === room.advised
      ? "would match actual usage"
      : `would fit ${count(room.advised)} concurrently on the workers, instead of ${count(room.now)}`;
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

function coresText(cores: number): string {
  return cores < 0.1 ? "under 0.1" : cores.toFixed(1);
}
