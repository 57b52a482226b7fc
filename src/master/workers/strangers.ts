// Workers that have seen more of this cluster than its journal contains: an older copy of the data was put back. Under
// the numbers that such a worker knows other jobs may run by now, so what it holds and reports is of no use here.
//
//   Q1. Nobody is turned away on the word of this master's memory alone: a leader that was deposed, and does not know it
//       yet, lacks batches too. The journal is asked first whether this master still leads.
//   Q2. A worker that is turned away begins anew by itself (src/worker/lives.ts). One of an older version cannot: it is
//       told what ends it, and says so to whoever runs it.

import { containsPosition } from "../../core/elections.ts";
import { isUnheardOf } from "../../core/unheard-of.ts";
import type { WorkerRegister } from "../../protocol/messages.ts";
import { ReadGate } from "../loop/read-gate.ts";
import type { Session, SessionsPorts } from "./session-ports.ts";

export class Strangers {
  readonly #ports: SessionsPorts;
  readonly #gate: ReadGate;

  constructor(ports: SessionsPorts) {
    this.#ports = ports;
    this.#gate = new ReadGate(ports);
  }

  /** Tells a worker to register. A stranger may know a higher term than this one, and would not hear it. */
  lead(session: Session, term: number): void {
    const { position, term: taken = 0 } = session.hello ?? {};
    const { loop } = this.#ports;
    const isKnown = !position || loop.peek((state) => containsPosition(state, position));
    if (!isKnown || taken > term) return this.#turnAway(session);
    session.connection.send([{ kind: "lead", term }]);
  }

  /** Asked before a registration is decided: nothing of a stranger's may be taken for this journal's. */
  registers(session: Session, said: WorkerRegister): boolean {
    const { position } = said;
    const isStrange = this.#ports.loop.peek((state) =>
      position ? !containsPosition(state, position) : isUnheardOf(state, said),
    );
    if (isStrange) this.#turnAway(session);
    return isStrange;
  }

  #turnAway(session: Session): void {
    const { connection, hello } = session;
    this.#gate.ready({ strong: true }, (not) => {
      if (session.phase === "closed") return;
      // Whoever leads is asked by the worker's next session.
      if (not) return connection.close("this master does not know whether it leads");
      const worker = hello?.id ?? "";
      const what = "An older copy of this cluster's data was put back";
      this.#ports.log.warn(`${what}: a worker that has seen more begins anew`, { worker });
      const isOld = hello?.position === undefined;
      const code = isOld ? "worker_id_in_use" : "older_copy";
      const rest = isOld ? "start this worker again" : "what it did since then is not known here";
      const message = `${what}, and worker ${worker} has seen more than it holds: ${rest}.`;
      connection.send([{ kind: "refuse", code, message }]);
      connection.close(message);
    });
  }
}
