// What a worker reports about itself, and the states that the leader assigns to it.

import type { Incarnation, WorkerId } from "../ids.ts";
import type { Amounts, Labels } from "../model.ts";

/**
 * A `suspect` worker is unresponsive and gets no new work. A `cordoned` worker gets no new work but stays in the
 * cluster. A `draining` worker gets no new work and leaves when done. A `lost` worker's tasks restart elsewhere.
 */
export const workerStates = [
  "active",
  "suspect",
  "cordoned",
  "draining",
  "drained",
  "lost",
  "gone",
] as const;
export type WorkerState = (typeof workerStates)[number];

/** Restricts the jobs that a worker accepts. An absent field imposes no restriction. */
export interface Takes {
  readonly queues?: readonly string[] | undefined;
  readonly priorityMin?: number | undefined;
  readonly priorityMax?: number | undefined;
}

/** How many attempts a hosted worker runs concurrently, by queue and by task (see apps/permits.ts). */
export interface Hosted {
  readonly queues: Readonly<Record<string, number>>;
  readonly tasks: Readonly<Record<string, number>>;
}

export interface WorkerInfo {
  readonly id: WorkerId;
  readonly incarnation: Incarnation;
  readonly version: string;
  readonly protocol: number;
  readonly hostname: string;
  readonly pid: number;
  readonly node: string;
  readonly platform: string;
  /** The host:port that the worker listens on. Masters dial it to confirm that the worker has exited. */
  readonly address: string;
  /**
   * Identifies the kernel and network that the address belongs to (lib/network-id.ts). A master dials the
   * address only if it shares both. Absent if the worker cannot determine it, and in older journals.
   */
  readonly network?: string;
  readonly amounts: Amounts;
  readonly devices?: Devices;
  /** The maximum number of concurrent attempts, regardless of their needs. Absent before 0.7.0. */
  readonly slotsMax?: number;
  /** How many slots its limit on open files allows, including sleeping ones. The leader sets it. */
  readonly processesMax?: number;
  /** Absent if it accepts jobs of every queue and priority. */
  readonly takes?: Takes;
  /** The version of an app that it runs. The manifest is stored once per version, not per worker. */
  readonly app?: { readonly name: string; readonly version: string };
  /**
   * Set by the leader for a hosted worker that has no explicit `version`. The default version does not identify its code
   * (U11).
   */
  readonly isUnversioned?: true;
  /** Set if it runs inside the process of its app. It then has no amounts, devices or `slotsMax`. */
  readonly hosted?: Hosted;
  /** The hash of its token, if that has the role `app`. The leader sets it, whatever the worker has sent (D19). */
  readonly appToken?: string;
  readonly labels: Labels;
  readonly pool: string;
  readonly namespace: string;
  readonly by: string;
}

/** The names of the individual devices behind an amount, such as `{ gpu: ["0", "1"] }`. */
export type Devices = Readonly<Record<string, readonly string[]>>;

/**
 * How the leader detected that a worker was lost. `silence`: it was unresponsive for too long. `exit`: its session and
 * its port closed. `absence`: it had no session, and its port was closed. `restart`: a new process replaced it.
 */
export type LossCause = "silence" | "exit" | "absence" | "restart";

/** Such a worker builds no environments and runs no replicas. */
export function runsOnWindows({ platform }: WorkerInfo): boolean {
  return platform.startsWith("win32-");
}

/** A service with replicas on a worker. */
export interface ServiceOnWorker {
  readonly name: string;
  readonly replicas: number;
  /** Its ready replicas on workers that are not draining. */
  readonly elsewhere: number;
  /** Whether another worker has room for a replica, or will have once its tasks end. */
  readonly canMove: boolean;
}

/**
 * The command that restarts a worker, which must be run on the worker's own machine. With the same id, the worker finds
 * its stored files again.
 */
export function startCommand(id: string): string {
  return `skein worker --id ${id}`;
}

export function returnHint(id: string, isHosted: boolean): string {
  return isHosted
    ? "It ran inside its application. Restart that process to get a new worker."
    : `To bring it back, run \`${startCommand(id)}\` on its machine, with the options that it had.`;
}
