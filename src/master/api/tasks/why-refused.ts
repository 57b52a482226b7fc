// Explains a refused task below feature level 12. It cannot be parked there, so its attempt has ended with another
// reason (Q33), and only the attempt's error shows the cause and the remedy.

import { parseError } from "../../../core/jobs/parse-error.ts";
import type { WhyView } from "../../../protocol/views.ts";
import { refusalCodeOf } from "../../health/alerts/deferred-refusals.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";

export function withDeferredRefusal(view: WhyView, attempts: readonly AttemptRecord[]): WhyView {
  const last = attempts.at(-1);
  if (view.phase !== "retrying" || !last?.error || !refusalCodeOf(last.code, last.error))
    return view;
  const { message, hint } = parseError(last.error);
  if (typeof message !== "string") return view;
  const verdict = `Its workflow was refused: ${message}`;
  const texts = typeof hint === "string" ? [verdict, hint] : [verdict];
  // Drop the sentence about the backoff, which would name the substitute end reason instead of the refusal.
  const others = view.reasons.filter(({ text }) => text !== view.verdict);
  const own = texts.map((text) => ({ rule: "refused", text, workers: [] }));
  return { ...view, verdict, reasons: [...own, ...others] };
}
