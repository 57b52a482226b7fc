// Describes why a job was stopped before all its tasks had ended.

import { endReason, endReasons } from "../../protocol/model.ts";
import type { Stopped } from "../state.ts";

/** Returns a clause that can follow "is stopped:". */
export function stoppedText({ reason, said }: Stopped): string {
  if (reason === endReasons.replaced.code && said !== undefined)
    return `it was replaced by job ${said}`;
  const text = textOf(reason);
  return said === undefined ? text : `${text}: ${said}`;
}

function textOf(reason: number): string {
  const { name, text } = endReason(reason);
  if (name === "cancelled") return "it was cancelled by a user";
  if (name === "upstream") return "a job it depends on did not succeed";
  if (name === "stopped") return "one of its tasks failed";
  return text;
}
