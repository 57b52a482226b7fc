// The fields and suggested commands that explain a parked job or task.

import { prospectText, refusersText } from "../../display/parked-text.ts";
import type { ParkedView } from "../../protocol/apps/parked-view.ts";
import { ago, shortId } from "../../text/format.ts";
import type { PageField } from "./render.ts";
import type { Suggestion } from "./wrap.ts";

/** A job stores only its latest cause. The field says which task had it, unless that is the task being displayed (`shown`). */
export function parkedFields(
  parked: ParkedView | undefined,
  { shown, now }: { readonly shown: number | undefined; readonly now: number },
): PageField[] {
  if (!parked) return [];
  const { error, task } = parked;
  return [
    ["cause", task === shown ? error.message : `task ${task}: ${error.message}`],
    ["remedy", error.hint],
    ["refused by", refusersText(parked)],
    ["parked", `${parked.since} (${ago(parked.since, now)})`],
    ["next", prospectText(parked)],
  ];
}

export function releaseStep(job: string): Suggestion {
  return ["try again", `skein job release ${shortId(job)}`];
}
