// Refuses a call that could never start: either its cost exceeds the limit, or the concurrency that it needs is held by a
// task that is waiting for it (S22).

import { readerOf, storedIn } from "../../protocol/apps/input-keys.ts";
import type { StoredField } from "../../protocol/apps/input-keys.ts";
import {
  costFault,
  heldFault,
  reusedFault,
  useFieldsOf,
} from "../../protocol/model/call-limits.ts";
import type { LimitDeclaration, LimitFault, StepUse } from "../../protocol/model/call-limits.ts";
import { shortId } from "../../text/format.ts";
import { isEnded } from "../columns.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, JobSettings, State } from "../state.ts";
import type { Turn } from "../turn.ts";
import { chargesOf, chargesOfStart, useIn, usesOf } from "./charges.ts";
import { checkLimitsLevel, gangRefusal, sourceOfTask, winnerOf } from "./declarations.ts";
import { bucketId, taskKey, type Charge } from "./ledger.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

interface Inputs {
  readonly bytes: Uint8Array;
  readonly storedFields?: readonly StoredField[] | undefined;
}

/** Checks the inputs of a new job, or more inputs of an open one. `step` is the parent's step that submits it. */
export function checkUses(
  { state, time }: Turn,
  spec: JobSettings,
  parts: readonly Inputs[],
  step?: string,
): Refusal | undefined {
  const uses = usesOf(state, spec);
  if (!uses) return undefined;
  const refusal = spec.gang ? gangRefusal() : checkLimitsLevel(state);
  // A retry repeats inputs that were accepted, perhaps before the task had these limits.
  if (refusal ?? spec.retryOf !== null) return refusal;
  const source = sourceOfTask(state, spec, time);
  const winners = uses.map(({ limit }) => winnerOf(state, limit, source));
  const limitOf = (name: string) => winners.find((one) => one.name === name);
  const held = heldAbove(state, spec, step);
  const fields = useFieldsOf(uses);
  for (const { bytes, storedFields = [] } of parts) {
    const lines = fields.length > 0 ? new TextDecoder().decode(bytes).split("\n") : ["", ""];
    const stored = storedIn(storedFields);
    for (const line of lines.slice(0, -1)) {
      const read = readerOf(line, fields, stored);
      const own = uses.map((use) => useIn(spec.task, use, read));
      const charges = chargesOf(own.filter(isUse), spec.tenant);
      const fault =
        own.find((one): one is LimitFault => !isUse(one)) ??
        faultOf(charges, limitOf, { held, own: [] }, `a job of task ${spec.task}`);
      if (fault) return refuse("invalid", fault.message, { hint: fault.hint });
    }
  }
  return undefined;
}

function isUse(one: StepUse | LimitFault): one is StepUse {
  return "limit" in one;
}

/** The limits must have been declared. */
export function faultOfStep(
  state: State,
  { job, task, name }: { readonly job: Job; readonly task: number; readonly name: string },
  charges: readonly Charge[],
): LimitFault | undefined {
  const held = heldAbove(state, job.spec, stepAbove(state, job));
  const own = state.ledger.holds.get(taskKey(job.number, task))?.get("")?.charges ?? [];
  const limitOf = (limit: string) => state.ledger.limits.get(limit)?.limit;
  return faultOf(charges, limitOf, { held, own }, `the step ${JSON.stringify(name)}`);
}

/** `held` has the ancestors that use each bucket, and `own` what the task of a step has taken. */
export function faultOf(
  charges: readonly Charge[],
  limitOf: (name: string) => LimitDeclaration | undefined,
  { held, own }: { readonly held: ReadonlyMap<string, string>; readonly own: readonly Charge[] },
  taker: string,
): LimitFault | undefined {
  for (const charge of charges) {
    if (own.some((one) => bucketId(one) === bucketId(charge)))
      return reusedFault(charge.limit, taker);
    const limit = limitOf(charge.limit);
    const holder = limit?.concurrency !== undefined && held.get(bucketId(charge));
    const fault = holder
      ? heldFault(holder, charge.limit, taker)
      : limit && costFault(limit, charge.cost);
    if (fault) return fault;
  }
  return undefined;
}

/**
 * The buckets of the job's ancestors, each with its holder. A suspended ancestor counts too, although it holds nothing
 * meanwhile. Otherwise the same program would be refused only sometimes.
 */
function heldAbove(state: State, spec: JobSettings, step: string | undefined): Map<string, string> {
  const held = new Map<string, string>();
  for (let [below, within] = [spec.childOf, step]; below;) {
    const job = state.jobs.get(state.jobNumbers.get(below.job) ?? 0);
    if (!job || isEnded(job.tasks, below.task)) break;
    const ofStep = within
      ? state.ledger.holds.get(taskKey(job.number, below.task))?.get(within)
      : null;
    for (const charge of [...chargesOfStart(state, job, below.task), ...(ofStep?.charges ?? [])])
      held.set(bucketId(charge), `Job ${shortId(job.id)} of task ${job.spec.task}`);
    [below, within] = [job.spec.childOf, stepAbove(state, job)];
  }
  return held;
}

/** The step of its parent that has submitted the job. */
function stepAbove({ jobs, jobNumbers }: State, { spec: { childOf }, number }: Job) {
  const parent = childOf && jobs.get(jobNumbers.get(childOf.job) ?? 0);
  return parent?.flow?.families.get(childOf?.task ?? 0)?.children.get(number)?.step;
}
