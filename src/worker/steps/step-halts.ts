// The ways in which an attempt ends although its function neither returns nor throws.

import type { SkeinError } from "../../protocol/errors.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Suspension } from "../../protocol/model/steps.ts";
import { errorJson } from "../outcomes/task-errors.ts";

export class Halt {
  /** An end reason's code, and the JSON that goes with it. */
  readonly code: number;
  readonly value: string;
  /** The abandoned function must be watched for a late call. */
  readonly isProvisional: boolean;

  constructor(code: number, value: string, isProvisional = false) {
    this.code = code;
    this.value = value;
    this.isProvisional = isProvisional;
  }
}

const namesMax = 3;

export function suspended(calls: readonly string[], { seen, isProvisional }: Suspension): Halt {
  // A `stopWaiting` has the name of its step.
  const waits = [...new Set(calls)];
  const names = waits.slice(0, namesMax).map((name) => JSON.stringify(name));
  const more = waits.length > namesMax ? ` and ${waits.length - namesMax} more` : "";
  const { name, code } = endReasons.suspended;
  const message = `it waited for ${names.join(", ")}${more}`;
  const value = JSON.stringify({ seen, name, message, ...(isProvisional && { isProvisional }) });
  return new Halt(code, value, isProvisional);
}

export function handedOver(message = "it was handed over between two steps"): Halt {
  const { name, code } = endReasons.drained;
  return new Halt(code, errorJson({ name, message }));
}

export function lacksRecords({ message, hint }: SkeinError): Halt {
  const { name, code } = endReasons.noInput;
  return new Halt(code, errorJson({ name, message, hint }));
}
