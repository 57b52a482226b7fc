// Builds the third argument of an `undo` from the records of its task. It needs no slot, so `runTask` uses it too.

import type { KeySource } from "../../../lib/step-key.ts";
import type { TaskError } from "../../../protocol/model.ts";
import { recordsForUndo, type StepRecord } from "../../../protocol/model/steps.ts";
import type { StepHost, StepPort } from "../steps/step-port.ts";
import { unusableValue } from "../steps/step-values.ts";
import { checkedKey } from "./slot-keys.ts";
import { restoreDefaults, type Default } from "../steps/input-defaults.ts";

/** The response of GET /v1/attempt/undo. */
export interface UndoWork {
  readonly origin: KeySource;
  readonly state: "failed" | "cancelled";
  readonly error: TaskError;
  readonly records: readonly StepRecord[];
}

type Reader = Pick<StepHost, "decode"> & { readonly port: Pick<StepPort, "load"> };

export async function undoneTask({ origin, state, error, records }: UndoWork, reader: Reader) {
  const all = recordsForUndo(records);
  const ofType = (type: StepRecord["type"]) => all.filter((one) => one.type === type);
  const values: [name: string, value: unknown][] = [];
  // An event that was accepted belongs to the task, even if the task never read it. A step of the same name wins.
  for (const { name, value, call } of [...ofType("event"), ...ofType("value")]) {
    // With undefined, an undo would conclude that the step had no effect.
    if (call?.unusable !== undefined) {
      values.push([name, unusableValue(name, call.unusable)]);
      continue;
    }
    const json = value.startsWith("@") ? await reader.port.load(value) : value;
    values.push([name, json === "" ? undefined : reader.decode(json)]);
  }
  const children = [...ofType("invoked"), ...ofType("child")];
  return {
    state,
    error,
    values: Object.fromEntries(values),
    children: Object.fromEntries(children.map(({ name, value }) => [name, value])),
    keyOf: (name: string) => checkedKey(origin, name),
  };
}

/** Gives the undo's input the defaults that the task's input had. `added` are those that the schema has just added. */
export function restoreTaskDefaults(
  input: unknown,
  added: readonly Default[],
  { records }: Pick<UndoWork, "records">,
): void {
  const recorded = records.find(({ type }) => type === "defaults");
  if (recorded) restoreDefaults(input, added, recorded.value);
}
