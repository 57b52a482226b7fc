// The part of the golden journal about hosted workers. An application crashes twice, and its job becomes a suspect.

import { manifestOf } from "../../src/core/apps/apps.fixture.ts";
import type { AttemptName } from "../../src/core/flows/flow.ts";
import { addRecords } from "../../src/core/steps/record.ts";
import { childName } from "../../src/protocol/model/steps.ts";
import { namedSpec } from "../../src/core/apps/named-spec.ts";
import { lines } from "../../src/core/cluster.fixture.ts";
import { hostedInfo } from "../../src/core/hosted/hosted.fixture.ts";
import { present } from "../../src/core/invariants.ts";
import { decide, openTurn } from "../../src/core/machine.ts";
import type { State } from "../../src/core/state.ts";
import { emit, type Turn } from "../../src/core/turn.ts";

export function playHosted(state: State, keep: (turn: Turn) => void): void {
  const [other] = state.workers.values();
  const manifest = manifestOf(["send"], "v1", "site");
  const job = state.nextJob;
  for (const attempt of [1, 2]) {
    const turn = openTurn(state, state.term, state.time + 500, state.wall + 500);
    const own = { id: `site-${attempt}`, ...hostedInfo({ tasks: { send: 2 } }) };
    const info = { ...present(other, "a worker").info, ...own };
    const worker = state.nextWorker;
    decide(turn, { kind: "register", info, manifest, otherAnswers: false, started: [] });
    if (attempt === 1) enqueue(turn);
    const lender = { job: 1, task: 0, attempt: 1 };
    if (attempt === 2)
      emit(turn, { kind: "placeLent", v: 1, job, task: 0, attempt, worker, lender });
    emit(turn, { kind: "assigned", v: 1, job, first: 0, count: 1, attempt, worker });
    if (attempt === 2) claimInherited(turn, { job, task: 0, attempt });
    if (attempt === 2) emit(turn, { kind: "attemptOverdue", v: 1, job, task: 0, attempt });
    const how = { reason: "its process exited", gone: false, silent: false, started: [] };
    decide(turn, { kind: "loseWorker", worker, incarnation: info.incarnation, ...how });
    keep(turn);
  }
}

function claimInherited(turn: Turn, attempt: AttemptName): void {
  const first = "c41d000000000001";
  const call = { code: "", after: 0, submit: { body: "b", work: "w", step: "s", inParts: false } };
  const record = { name: childName(first), value: first };
  const records = [
    { type: "invoked", ...record, call },
    { type: "passed", ...record },
  ] as const;
  addRecords(turn, { job: attempt.job, task: attempt.task, records });
  emit(turn, { kind: "claimed", v: 2, ...attempt, child: 1, first });
}

function enqueue(turn: Turn): void {
  const named = namedSpec(turn.state, "send", {}, "token");
  if (!named.ok) throw new Error(named.message);
  const input = { parts: [lines(1)], open: false, key: null, archived: new Map<string, string>() };
  const id = "5e4d000000000001";
  decide(turn, { kind: "submit", id, spec: named.spec, ...input, strictQueues: false });
}
