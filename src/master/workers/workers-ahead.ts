// Rejects workers that are ahead of the journal, which happens when an older copy of the data is restored. Their job
// numbers may now belong to other jobs, so their attempts and reports cannot be used.
//
// - The journal must first confirm that this master is still the leader, because workers are also ahead of a leader
//   that was deposed without noticing.
// - The loss is recorded before the worker is rejected, because the worker then forgets its position (X30).
// - A rejected worker starts a new incarnation automatically.

import { containsPosition } from "../../core/masters/elections.ts";
import { isUnknownToJournal } from "../../core/workers/unheard-of.ts";
import type { WorkerRegister } from "../../protocol/messages.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";
import { ReadGate } from "../deciding/loop/read-gate.ts";
import type { WorkerSession, SessionsPorts } from "./session-ports.ts";

export class WorkersAhead {
  readonly #ports: SessionsPorts;
  readonly #gate: ReadGate;

  constructor(ports: SessionsPorts) {
    this.#ports = ports;
    this.#gate = new ReadGate(ports);
  }

  /** Tells a worker to register. A worker that is ahead of the journal is refused now, because it may ignore this term as too low. */
  lead(session: WorkerSession, term: number): void {
    const { position, term: taken = 0 } = session.hello ?? {};
    const { loop } = this.#ports;
    const isKnown = !position || loop.peek((state) => containsPosition(state, position));
    if (!isKnown) return this.#turnAway(session, position);
    if (taken > term) return this.#turnAway(session);
    session.connection.send([{ kind: "lead", term }]);
  }

  /** Refuses the registration of a worker that is ahead, before any of it is decided. Returns true if it did. */
  registers(session: WorkerSession, said: WorkerRegister): boolean {
    const { position } = said;
    const isAheadOfJournal = this.#ports.loop.peek((state) =>
      position ? !containsPosition(state, position) : isUnknownToJournal(state, said),
    );
    if (isAheadOfJournal) this.#turnAway(session, position);
    return isAheadOfJournal;
  }

  /** If the position that the journal lacks is not given, the lost commits are assumed to precede this leader's election. */
  #turnAway(session: WorkerSession, lacking?: JournalPosition | null): void {
    const { connection, hello } = session;
    const { loop, journalId, onAhead } = this.#ports;
    this.#gate.ready({ strong: true }, (not) => {
      if (session.phase === "closed") return;
      // The worker reconnects, and the actual leader decides.
      if (not) return connection.close("this master cannot confirm that it is the leader");
      if (!onAhead || hello?.journalId !== journalId) return this.#refuse(session);
      const elected = loop.peek(({ elections }) => elections.at(-1)?.index ?? 0);
      onAhead(`worker ${hello.id}`, lacking ?? { first: elected, index: elected }, (answer) => {
        if (session.phase === "closed") return;
        if (answer.ok) this.#refuse(session);
        else connection.close("this master cannot record that batches were lost");
      });
    });
  }

  #refuse({ connection, hello }: WorkerSession): void {
    const worker = hello?.id ?? "";
    const what = "This cluster was restored from an older copy of its data";
    this.#ports.log.warn(`${what}; resetting a worker that has seen newer data`, { worker });
    const message = `${what}, and worker ${worker} has seen newer data: its work since then is unknown to the cluster.`;
    connection.send([{ kind: "refuse", code: "older_copy", message }]);
    connection.close(message);
  }
}
