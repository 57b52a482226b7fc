// The timeline's sentences about hooks. A hook that fires needs none, because its job has a row.

import type { HookChange, HookNote } from "../../../../core/hooks/hook.ts";
import { whom } from "../../../../display/whom.ts";
import type { TimelineEvent } from "../archive.ts";

export function hookText(note: HookNote): Pick<TimelineEvent, "text" | "level" | "by"> {
  if (note.about === "hook.refused") {
    const text = `Hook ${note.name} cannot create jobs. ${note.why.replace(/\.$/, "")}`;
    return { text, level: "bad" };
  }
  const { name, change, by } = note;
  const reason = change.kind === "paused" && change.reason ? `: ${change.reason}` : "";
  const text = `Hook ${name} was ${whatHappened(change)}${by && ` by ${whom(by)}`}${reason}`;
  return { text, level: "info", ...(by && { by }) };
}

function whatHappened(change: HookChange): string {
  if (change.kind !== "set") return change.kind;
  const { target, on } = change.settings;
  const what = target.kind === "task" ? `run ${target.task}` : "call a webhook";
  return `set to ${what} on ${on.join(", ")}`;
}
