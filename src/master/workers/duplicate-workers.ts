// Detects duplicate workers, by distinguishing a restarted worker from a second process with the same id (W10).
//
// After a power failure, the old session still appears to be open. After a machine is cloned, it really is open. No
// name or address distinguishes the two cases (M1), so the leader pings the old session. A duplicate is thus refused
// before it can displace the original and cause its tasks to restart.

import type { State } from "../../core/state.ts";
import { limits } from "../../protocol/limits.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

/** A rebooted machine resets the old connection at once. This wait matters only if its address has changed. */
const answerMs = 1_000;

export class DuplicateWorkers {
  readonly #ports: Pick<SessionsPorts, "loop" | "log">;
  /** Sessions that were asked and did not answer. */
  readonly #mute = new WeakSet<WorkerSession>();

  constructor(ports: Pick<SessionsPorts, "loop" | "log">) {
    this.#ports = ports;
  }

  /** Calls `admit` unless `holder`, the session that has this id now, belongs to another live process. */
  greeted(newcomer: WorkerSession, holder: WorkerSession | undefined, admit: () => void): void {
    if (!holder?.connection.ping || holder.incarnation === newcomer.incarnation) return admit();
    const { loop } = this.#ports;
    // Two clones on slow links must not displace each other for ever.
    const isContested = loop.peek((state) => changedLately(state, holder.worker));
    holder.connection.ping(isContested ? limits.suspectAfterMs : answerMs, (answered) => {
      if (!answered) {
        this.#mute.add(holder);
        return admit();
      }
      const isLeaving = loop.peek(({ workers }) => workers.get(holder.worker)?.drainExit);
      // The newcomer dials again, and gets the id when the holder has finished its tasks.
      if (isLeaving) newcomer.connection.close("another process with this id is still draining");
      else this.refuse(newcomer, holder);
    });
  }

  /**
   * A clone of a machine's memory even has the same incarnation. A single process closes its old session before it
   * registers on a new one, so a response on the old session proves that there is a clone. The registration does not wait
   * for that response.
   */
  registers(newcomer: WorkerSession, holder: WorkerSession | undefined): void {
    if (holder === newcomer || holder?.incarnation !== newcomer.incarnation) return;
    holder.connection.ping?.(limits.suspectAfterMs, (answered) => {
      if (answered) this.refuse(newcomer, holder);
    });
  }

  isMute(session: WorkerSession): boolean {
    return this.#mute.has(session);
  }

  refuse(newcomer: WorkerSession, holder: WorkerSession): void {
    if (newcomer.phase === "closed") return;
    const worker = holder.hello?.id;
    const [kept, refused] = [holder.connection.remote, newcomer.connection.remote];
    const info = this.#ports.loop.peek(({ workers }) => workers.get(holder.worker)?.info);
    const first = info ? `The first, process ${info.pid} on ${info.hostname},` : "The first";
    const message = `Worker id "${worker}" is in use at both ${kept} and ${refused}. ${first} is still responding and keeps the id.`;
    this.#ports.log.warn("duplicate worker id", { worker, kept, refused });
    newcomer.connection.send([{ kind: "refuse", code: "worker_id_in_use", message }]);
    newcomer.connection.close(message);
  }
}

function changedLately({ workers, time }: State, worker: number): boolean {
  const changes = workers.get(worker)?.changes ?? [];
  const recent = changes.filter((at) => at > time - limits.incarnationWindowMs);
  return recent.length + 1 >= limits.incarnationChangesMax;
}

/** The worker's number, or 0 if this incarnation is not the registered one. */
export function numberOf(state: State, id: string, incarnation: string): number {
  const known = state.workers.get(state.workerNumbers.get(id) ?? 0);
  return known?.info.incarnation === incarnation ? known.number : 0;
}
