// Computes which buckets a task's start or a step is charged to, and how much.
//
// A named job follows its task's definition, so a deploy that adds a limit also applies to the backlog. Such a job may
// lack a field that is required of new ones. It then costs 1, and shares one key with the others that do.

import { keyOf, readerOf, type FieldReader } from "../../protocol/apps/input-keys.ts";
import type { LimitFault, StepUse, TaskUse } from "../../protocol/model/call-limits.ts";
import { useFieldsOf } from "../../protocol/model/call-limits.ts";
import { isPacked } from "../packing/scanned.ts";
import { inputsOf } from "../parts.ts";
import type { JobSettings, ScannedJob, State } from "../state.ts";
import type { Charge } from "./ledger.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

/** The limits that each attempt of the job takes when it starts, if there are any. */
export function usesOf(
  { definitions }: Pick<State, "definitions">,
  spec: Pick<JobSettings, "code" | "task" | "uses">,
): readonly TaskUse[] | undefined {
  return spec.code.kind === "app" ? definitions.get(spec.task)?.task.uses : spec.uses;
}

/** A packed job stays packed. */
export function chargesOfStart(state: State, job: ScannedJob, task: number): Charge[] {
  const uses = usesOf(state, job.kind.spec) ?? [];
  const fields = useFieldsOf(uses);
  const read = fields.length === 0 ? () => null : readerOfTask(job, task, fields);
  const lenient = uses.map(({ limit, cost, key }): StepUse => {
    const [ownCost, ownKey] = [costIn(cost, read), keyIn(key, read)];
    return {
      limit,
      cost: typeof ownCost === "object" ? 1 : ownCost,
      key: typeof ownKey === "object" ? "" : ownKey,
    };
  });
  return chargesOf(lenient, job.spec.tenant);
}

export function readerOfTask(
  scanned: ScannedJob,
  task: number,
  fields: readonly string[],
): FieldReader {
  const job = isPacked(scanned) ? scanned.toJob() : scanned;
  const line = new TextDecoder().decode(inputsOf(job, task) ?? new Uint8Array(0));
  return readerOf(line, fields, (hash, name) => job.storedFields?.[`${hash} ${name}`]);
}

export function chargesOf(uses: readonly StepUse[], tenant = ""): Charge[] {
  const charges = uses.map(({ limit: { name, per }, cost = 1, key = "" }): Charge => {
    if (!per) return { limit: name, key: "", cost };
    return { limit: name, per, key: per === "tenant" ? tenant : key, cost };
  });
  return charges.sort(byScope);
}

/** The narrowest come first. That is the order in which a call waits for its limits, and reserves them. */
export function byScope(a: Charge, b: Charge): number {
  const rankOf = ({ per }: Charge) => (per === "key" ? 0 : per === "tenant" ? 1 : 2);
  return rankOf(a) - rankOf(b) || (a.limit < b.limit ? -1 : 1);
}

/** Resolves a task's use for a new input. */
export function useIn(task: string, use: TaskUse, read: FieldReader): StepUse | LimitFault {
  const [cost, key] = [costIn(use.cost, read), keyIn(use.key, read)];
  const fault = (what: string, { from, problem }: Problem, hint: string) => ({
    message: `Task ${task} takes its ${what} for limit ${use.limit.name} from the field ${JSON.stringify(from)} of its input, but ${problem}.`,
    hint: `Send ${hint} in that field. The defaults and transforms of the task's schema do not count.`,
  });
  if (typeof cost === "object") return fault("cost", cost, "a non-negative number");
  if (typeof key === "object") return fault("key", key, "a string or a number");
  return { limit: use.limit, cost, key };
}

interface Problem {
  readonly from: string;
  readonly problem: string;
}

function costIn(cost: TaskUse["cost"], read: FieldReader): number | undefined | Problem {
  if (typeof cost !== "object") return cost;
  const json = read(cost.from);
  // It was stored before the task had this limit.
  if (json === undefined) return 1;
  if (json === null) return { ...cost, problem: "this input has no such field" };
  const value = Math.ceil(Number(json));
  if (value >= 0 && value <= Number.MAX_SAFE_INTEGER) return value;
  return { ...cost, problem: "that field is not a non-negative number" };
}

function keyIn(key: TaskUse["key"], read: FieldReader): string | undefined | Problem {
  if (typeof key !== "object") return key;
  const json = read(key.from);
  const found = json === undefined ? "" : keyOf(key, json);
  return typeof found === "string" ? found : { ...key, ...found };
}
