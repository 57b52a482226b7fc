// The fields and suggested commands that explain a parked job or task.

import { prospectText, refusersText } from "../../display/parked-text.ts";
import type { ParkedView } from "../../protocol/apps/parked-view.ts";
import { ago, shortId } from "../../text/format.ts";
import type { PageField } from "./render.ts";
import type { Suggestion } from "./wrap.ts";

/** A job keeps only its latest cause, so the field names its task unless that is the one that is `shown`. */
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
