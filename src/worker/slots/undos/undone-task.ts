// Builds the third argument of an `undo` from the records of its task. A slot and `runTask` both use it.

import type { StepRecord, TaskError } from "../../../protocol/model.ts";
import type { StepHost, StepPort } from "../steps/step-port.ts";

export interface UndoWork {
  readonly job: string;
  readonly task: number;
  readonly state: "failed" | "cancelled";
  readonly error: TaskError;
  readonly records: readonly StepRecord[];
}

interface Reader extends Pick<StepHost, "decode"> {
  readonly port: Pick<StepPort, "load">;
}

export async function undoneTask(work: UndoWork, { port, decode }: Reader) {
  const { state, error, records } = work;
  const ofType = (type: StepRecord["type"]) => records.filter((one) => one.type === type);
  const values: [name: string, value: unknown][] = [];
  // An event that was accepted belongs to the task, even if the task never read it. A step of the same name wins.
  for (const { type, name, value } of [...ofType("event"), ...ofType("value")]) {
    const json = value.startsWith("@") ? await port.load(value) : value;
    const read = type === "event" ? JSON.parse : decode;
    values.push([name, json === "" ? undefined : read(json)]);
  }
  return {
    state,
    error,
    values: Object.fromEntries(values),
    children: Object.fromEntries(ofType("child").map(({ name, value }) => [name, value])),
    keyOf: (name: string) => name,
  };
}
