// Chooses the advice that the page gives with an error. Hints are written for the CLI and for programs, and a user of
// the page has no option, variable or header to set.

import { errorKinds, type ErrorCode, type SkeinError } from "../../../src/protocol/errors.ts";

const later = "Try again in a moment.";

/** These replace the default hint of their code, and any hint that is about the options of a command. */
const ownAdvice: Partial<Record<ErrorCode, string>> = {
  unauthorized: "Check the token, or ask an admin for a new one.",
  forbidden: "Ask an admin for a token with a different role.",
  not_found: "It may have been deleted.",
  history_gone: "Choose a later time, or open the dashboard of another master.",
  overloaded: later,
  not_leading: later,
  worker_away: "Try again when it has reconnected.",
  unreachable: "Check your connection.",
  outcome_unknown: later,
  wait_expired: "It may still finish.",
};

export function adviceOn({ code, hint }: Pick<SkeinError, "code" | "hint">): string {
  if (namesLooseOption(hint)) return ownAdvice[code] ?? "";
  return hint === errorKinds[code].hint ? (ownAdvice[code] ?? hint) : hint;
}

/** A whole command stands between backticks, as `Prose` expects. */
const codeSpans = /`([^`]*)`/g;

/** A command can be copied to a terminal. An option or a variable alone belongs to a command that nobody has typed. */
function namesLooseOption(hint: string): boolean {
  const rest = hint.replaceAll(codeSpans, (span, code: string) =>
    /^[a-z]/.test(code) ? "" : span,
  );
  return /(?<![\w-])--[a-z]|\bSKEIN_[A-Z]/.test(rest);
}
