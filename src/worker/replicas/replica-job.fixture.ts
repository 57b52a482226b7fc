// Describes the job of a service's version, as a leader would.

import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Serves } from "../../protocol/model.ts";

export function replicaJob(number: number, serves: Partial<Serves> = {}): JobDescriptor {
  return {
    number,
    id: number.toString(16).padStart(16, "0"),
    task: "web@3",
    code: { kind: "function", bundle: "a".repeat(64) },
    needs: { amounts: {}, required: {}, preferred: {} },
    timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
    killGraceMs: 5_000,
    queue: "default",
    createdWall: 0,
    callerId: "",
    featureLevel: 11,
    labels: {},
    attemptsMax: 1,
    finalErrors: [],
    serves: {
      service: "web",
      version: 3,
      concurrency: 100,
      timeoutMs: 60_000,
      startMs: 60_000,
      drainMs: 30_000,
      health: "",
      stopFirst: false,
      limitsMemory: false,
      env: {},
      ...serves,
    },
  };
}
