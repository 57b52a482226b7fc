// The part of the golden journal about input batches. The worker of a batch is lost, and the batch restarts.

import { manifestOf } from "../../src/core/apps/apps.fixture.ts";
import { namedSpec } from "../../src/core/apps/named-spec.ts";
import { lines } from "../../src/core/cluster.fixture.ts";
import { hostedInfo } from "../../src/core/hosted/hosted.fixture.ts";
import { present } from "../../src/core/invariants.ts";
import { decide, openTurn } from "../../src/core/machine.ts";
import type { State } from "../../src/core/state.ts";
import { emit, type Turn } from "../../src/core/turn.ts";

export function playBatches(state: State, keep: (turn: Turn) => void): void {
  const [other] = state.workers.values();
  const manifest = manifestOf([{ name: "embed", batch: { size: 2, waitMs: 1_000 } }], "v1", "rag");
  const job = state.nextJob;
  for (const attempt of [1, 2]) {
    const turn = openTurn(state, state.term, state.time + 500, state.wall + 500);
    const own = { id: `rag-${attempt}`, ...hostedInfo({ tasks: { embed: 1 } }) };
    const info = { ...present(other, "a worker").info, ...own };
    const worker = state.nextWorker;
    decide(turn, { kind: "register", info, manifest, otherAnswers: false, started: [] });
    if (attempt === 1) enqueue(turn);
    const members = [0, 1].map((task) => [job, task] as const);
    emit(turn, {
      kind: "inputBatchStarted",
      v: 1,
      batch: 1,
      worker,
      head: [job, 0],
      ...(attempt === 1 && { members }),
    });
    emit(turn, { kind: "assigned", v: 1, job, first: 0, count: 2, attempt, worker });
    if (attempt === 2) emit(turn, { kind: "inputAnswered", v: 1, job, task: 1 });
    const how = { reason: "its process exited", gone: false, silent: false, started: [] };
    decide(turn, { kind: "loseWorker", worker, incarnation: info.incarnation, ...how });
    keep(turn);
  }
}

function enqueue(turn: Turn): void {
  const named = namedSpec(turn.state, "embed", {}, "token");
  if (!named.ok) throw new Error(named.message);
  const input = { parts: [lines(2)], open: false, key: null, archived: new Map<string, string>() };
  const id = "ba7c000000000001";
  decide(turn, { kind: "submit", id, spec: named.spec, ...input, strictQueues: false });
}
