// Writes the body of a webhook's call. Its `text` is what a chat service shows.

import type { HookEvent } from "../../../protocol/hooks/hook-event.ts";
import { limits } from "../../../protocol/limits.ts";
import { count, plural, shortId } from "../../../text/format.ts";
import { visibleText, withoutColours } from "../../../text/visible-text.ts";

/** `events` are examples if `counts` has more. The body is the same in each attempt, unless a job was deleted. */
export function webhookBody(
  events: readonly HookEvent[],
  counts: Readonly<Record<string, number>>,
): string {
  const total = Object.values(counts).reduce((sum, one) => sum + one, 0);
  const [first] = events;
  const lines = events.map(lineOf);
  if (total > 1) {
    const parts = Object.entries(counts).map(([type, many]) => {
      const [what = "", how] = type.split(".");
      return `${plural(many, what === "trouble" ? "alert" : what)} ${how}`;
    });
    lines.unshift(`Skein: ${parts.join(", ")}.`);
  }
  if (total > events.length) lines.push(`And ${count(total - events.length)} more.`);
  return JSON.stringify({
    type: total > 1 ? "summary" : first?.type,
    timestamp: first?.timestamp,
    text: lines.join("\n"),
    data: { hook: first?.hook, count: total, counts, events },
  });
}

function lineOf(event: HookEvent): string {
  if ("trouble" in event) {
    const how = event.type === "trouble.began" ? "began" : "is resolved";
    return `Alert ${quoted(event.trouble.name)} ${how}: ${quoted(event.trouble.text)}`;
  }
  const { id, task, error } = event.job;
  const how = event.type === "job.cancelled" ? "was cancelled" : event.type.slice("job.".length);
  return `Job ${shortId(id)} of ${quoted(task)} ${how}${error ? `: ${quoted(error.message)}` : "."}`;
}

/**
 * Characters that create mentions or links, even inside a code span of some services, and their harmless lookalikes.
 */
const twins: Readonly<Record<string, string>> = {
  "`": "'",
  "<": "‹",
  ">": "›",
  "@": "＠",
  "&": "＆",
  "://": ":\u200b//",
};

/**
 * An error's message may contain a customer's text. Formatted as one line of code, it has no markup in any chat
 * service.
 */
function quoted(text: string): string {
  const line = visibleText(withoutColours(text).slice(0, limits.webhookTextMax));
  return `\`${line.replaceAll(/[`<>@&]|:\/\//g, (mark) => twins[mark] ?? "") || " "}\``;
}
