// What a fake master must send to be recognized as one.

import { SkeinError, toProblem, type ErrorCode, type ErrorDetails } from "./errors.ts";

export const masterHeaders: Readonly<Record<string, string>> = { "skein-index": "0" };

export function served(json: unknown, headers: Record<string, string> = {}): Response {
  return Response.json(json, { headers: { ...masterHeaders, ...headers } });
}

export function problemText(code: ErrorCode, details?: ErrorDetails): string {
  return JSON.stringify(toProblem(new SkeinError(code, `It is ${code}.`, details)));
}
