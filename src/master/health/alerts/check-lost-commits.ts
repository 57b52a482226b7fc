// Describes lost commits (X30). Unlike other alerts, this one is not evaluated every second: an election or
// lost-commits-watch.ts opens it, and only an acknowledgement ends it.

import type { State } from "../../../core/state.ts";
import { lostCommitsAlert } from "../../../core/alerts/alert.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { lostCommitsHint } from "../../../display/lost-commits-text.ts";
import { listed } from "../../../text/format.ts";
import { bad } from "./raise.ts";

export function checkLostCommits(state: State): Alert[] {
  const open = [...state.alerts.values()].filter(({ name }) => name === lostCommitsAlert);
  const advice = `List the jobs with \`${lostCommitsHint}\`, reconcile that span, and then run \`skein journal acknowledge\`.`;
  return open.map(({ about, text }) => ({
    ...bad(`${text}${holdText(state, about)} ${advice}`, lostCommitsHint),
    loss: Number(about),
  }));
}

function holdText({ losses }: State, about: string): string {
  const loss = losses.known.find(({ batch }) => String(batch) === about);
  if (!loss) return "";
  const names = loss.queues?.map(({ name }) => name) ?? [];
  const except =
    names.length > 0 ? `, except in ${names.length > 1 ? "queues" : "queue"} ${listed(names)}` : "";
  return ` Earlier jobs, schedules and hooks are held back, and so are all \`once\` steps${except}.`;
}
