// `skein.call`: runs a function at a replica of its service, without a job.

import type { TransportResponse } from "../../client/index.ts";
import { abortReason, onAbort } from "../../client/wait.ts";
import { decodeValue, type MakeFile } from "../../values/decode.ts";
import { inputRuleOf, sentJson } from "../../values/sent-value.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import { callHeaders } from "../../protocol/services/calls.ts";
import type { Task } from "../task.ts";
import { parseDuration, type Duration } from "../../protocol/units/sizes.ts";
import type { GatewayCalls } from "./gateway-calls.ts";
import { timeSpan } from "../../text/format.ts";
import { readFailure } from "./failure.ts";

/** The options of `call`. */
export interface FunctionCallOptions {
  /** The timeout for the entire call. The service's own timeout applies too. */
  readonly timeout?: Duration | undefined;
  /** Aborting it aborts the function's `ctx.signal`. */
  readonly signal?: AbortSignal | undefined;
}

export interface FunctionCall {
  readonly task: Task<never, unknown> | string;
  readonly input: unknown;
  readonly options: FunctionCallOptions;
  readonly makeFile: MakeFile;
}

/** The longest delay that setTimeout supports. Node fires a longer timer immediately. */
const timerMsMax = 2 ** 31 - 1;

export async function callFunction(gateways: GatewayCalls, call: FunctionCall): Promise<unknown> {
  const { task, input, options, makeFile } = call;
  const name = nameOf(task);
  const isRepeatable = typeof task !== "string" && (task.policy.retry?.attempts ?? 1) > 1;
  const rule = inputRuleOf(typeof task === "string" ? {} : task);
  // JSON has no undefined, so a function without an input gets null, as in a job.
  const body = sentJson(input ?? null, "The input", { input: rule });
  const json = await callWithJson(gateways, { name, isRepeatable }, body, options);
  return json === "" ? undefined : decodeValue(json, makeFile);
}

/** Takes and returns encoded values. The result is "" if the function returned nothing. */
export async function callWithJson(
  gateways: GatewayCalls,
  { name, isRepeatable }: { readonly name: string; readonly isRepeatable: boolean },
  body: string,
  options: FunctionCallOptions,
): Promise<string> {
  if (!namePattern.test(name)) {
    throw new SkeinError(
      "unknown_service",
      `${JSON.stringify(name)} is not a valid function name.`,
    );
  }
  const limit = limitOf(name, options);
  try {
    return await gateways.send({
      to: name,
      method: "POST",
      path: "/",
      headers: { [callHeaders.call]: name, "content-type": "application/json" },
      body,
      isRepeatable,
      repeatHint:
        "If the task is safe to run twice, set retry: { attempts: 2 }, and pass the task itself.",
      signal: limit?.signal,
      read: resultOf,
    });
  } finally {
    limit?.end();
  }
}

function nameOf(task: FunctionCall["task"]): string {
  if (typeof task === "string") return task;
  if (task.kind === "function") return task.name;
  throw new SkeinError(
    "invalid",
    `The task ${task.name} is a command, and only functions can be called.`,
    {
      hint: "Use skein.run() for a command that exits, and skein.fetch() for one that serves HTTP.",
    },
  );
}

export interface CallLimit {
  readonly signal: AbortSignal;
  /** Ends the timer, and stops following the caller's signal. */
  readonly end: () => void;
}

/** Each call gets a signal of its own, because thousands of calls may share the caller's. */
export function limitOf(
  name: string,
  { timeout, signal }: FunctionCallOptions,
): CallLimit | undefined {
  if (timeout === undefined && !signal) return undefined;
  const ms = timeout === undefined ? undefined : parseDuration(timeout, "timeout");
  if (signal?.aborted) throw abortReason(signal);
  const own = new AbortController();
  const unlink = signal && onAbort(signal, () => own.abort(abortReason(signal)));
  const expire = () => {
    const message = `${name} did not respond within ${timeSpan(ms ?? 0)}. The call may still have been executed.`;
    own.abort(new SkeinError("call_timeout", message, { hint: "Increase the call's timeout." }));
  };
  const timer = ms === undefined ? undefined : setTimeout(expire, Math.min(ms, timerMsMax));
  return {
    signal: own.signal,
    end: () => {
      clearTimeout(timer);
      unlink?.();
    },
  };
}

async function resultOf(response: TransportResponse): Promise<string> {
  if (response.status < 300) return response.text();
  throw await readFailure(response);
}
