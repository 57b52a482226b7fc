/** Starts one worker of a peer in the current process. */
import { startBullmqWorker, type BullmqWorkerSettings } from "./bullmq-api.ts";
import { startGraphileWorker, type GraphileWorkerSettings } from "./graphile-api.ts";

/** Plain data: it crosses to child processes. */
export type WorkerSettings = BullmqWorkerSettings | GraphileWorkerSettings;

export type PeerWorker = AsyncDisposable;

/** `onDone` is called with the task's index when the task is complete. */
export async function startPeerWorker(
  settings: WorkerSettings,
  onDone: (index: number) => void,
): Promise<PeerWorker> {
  switch (settings.kind) {
    case "bullmq":
      return startBullmqWorker(settings, onDone);
    case "graphile-worker":
      return startGraphileWorker(settings, onDone);
    default:
      return settings satisfies never;
  }
}
