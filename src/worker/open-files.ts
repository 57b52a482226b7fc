// How many slots a worker's limit on open files allows.

import type { Log } from "../lib/log.ts";
import { awakeSlotsMax } from "../protocol/compute/process-limit.ts";
import { plural } from "../text/format.ts";

/**
 * A slot takes five: four pipes and the file of unsent rows. A task that calls the cluster adds two for each connection
 * through the worker's tunnel. It keeps one connection, and briefly has a second.
 */
const filesPerSlot = 8;
/** The event loops of the worker's threads, its lock, spool and ports, and its sessions with the masters. */
const ownFiles = 40;
/** This share is left for spare pipes, transfers and logs, which grow with the number of slots. */
const spareShare = 1 / 8;

export interface SlotLimits {
  readonly slotsMax: number;
  /** All slots, including those whose attempts sleep. Undefined if the limit on open files is unknown or infinite. */
  readonly processesMax: number | undefined;
}

/** A worker always tries one slot. If even that fails, it reports that it cannot start tasks. */
export function limitSlots(wanted: number, openFiles: number | undefined): SlotLimits {
  if (openFiles === undefined || openFiles === Infinity)
    return { slotsMax: wanted, processesMax: undefined };
  const forSlots = openFiles * (1 - spareShare) - ownFiles;
  const processesMax = Math.max(1, Math.floor(forSlots / filesPerSlot));
  return { slotsMax: Math.min(wanted, awakeSlotsMax(processesMax)), processesMax };
}

export function warnIfCapped(wanted: number, openFiles: number | undefined, log: Log): void {
  const { slotsMax } = limitSlots(wanted, openFiles);
  if (slotsMax === wanted) return;
  let enough = 1_024;
  while (limitSlots(wanted, enough).slotsMax < wanted) enough *= 2;
  log.warn(
    `the limit of ${openFiles} open files allows ${plural(slotsMax, "task")} at a time instead of ${wanted}; ` +
      `raise it with \`ulimit -n ${enough}\` or LimitNOFILE=${enough} in the unit, or set --slots-max ${slotsMax}`,
  );
}

/** Whether this reason for a slot's failure quotes the system's error for too many open files. */
export function lacksOpenFiles(reason: string): boolean {
  return /EMFILE|ENFILE/.test(reason);
}
