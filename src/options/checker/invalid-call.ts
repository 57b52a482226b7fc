// Notifies the running task of a call with invalid arguments, so that a workflow is parked even if it catches the error
// (Y8).

import type { SkeinError } from "../../protocol/errors.ts";
import { channels } from "./channels.ts";

/** The slot and the caller may be of different versions, so only add optional members. */
export interface InvalidCall {
  /** Such as "ctx.step". */
  readonly call: string;
  readonly error: SkeinError;
  /** A subscriber sets it. */
  verdict?: Verdict | undefined;
}

/** The error to throw. Only stored code of an earlier release may proceed. */
export type Verdict = SkeinError | "proceed";

/** Returns undefined if the call is not made by its task. */
export type Judge = (invalid: InvalidCall) => Verdict | undefined;

const channel = channels?.channel<InvalidCall>("skein.invalid-call");

export function askTask(invalid: InvalidCall): Verdict | undefined {
  channel?.publish(invalid);
  return invalid.verdict;
}

/** Returns a function that unregisters the judge. */
export function offerJudge(judge: Judge): () => void {
  const offer = (invalid: InvalidCall) => void (invalid.verdict ??= judge(invalid));
  channel?.subscribe(offer);
  return () => channel?.unsubscribe(offer);
}
