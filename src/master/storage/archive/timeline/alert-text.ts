// The timeline's rows about alerts.

import type { AlertNote } from "../../../../core/alerts/alert.ts";
import { isoTime } from "../../../../lib/clock.ts";
import { subjectOf } from "../../../../protocol/alerts.ts";
import { took } from "../../../../text/format.ts";
import type { TimelineEvent } from "../archive.ts";

type EventText = Partial<TimelineEvent> & Pick<TimelineEvent, "level" | "text">;

export function alertText({ alert, until }: AlertNote): EventText {
  const { name, about, level, text, hint, facts, since } = alert;
  const subject = subjectOf(name);
  const times = { since: isoTime(since), until: until === null ? null : isoTime(until) };
  // No row of the timeline ends with a full stop.
  const said = text.replace(/\.$/, "");
  return {
    level: until === null ? level : "info",
    text: until === null ? said : `Resolved after ${took(until - since)}: ${said}`,
    worker: subject === "worker" ? about : "",
    queue: subject === "queue" ? about : "",
    master: subject === "master" ? about : "",
    trouble: { name, about, text, hint, ...(facts && { facts }), ...times },
  };
}
