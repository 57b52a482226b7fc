// Describes why an input failed the validation of a task's schema.

import { dateAdvice } from "../../../values/validate-json.ts";

export interface InputIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export function issuesText(issues: readonly InputIssue[]): string {
  const shown = issues.slice(0, 10).map(({ message, path }) => {
    const at = (path ?? []).map((part) => String(typeof part === "object" ? part.key : part));
    return at.length === 0 ? message : `${at.join(".")}: ${message}`;
  });
  const more = issues.length > shown.length ? ` (and ${issues.length - shown.length} more)` : "";
  return `the input does not match the task's schema: ${shown.join("; ")}${more}${dateAdvice(issues)}`;
}
