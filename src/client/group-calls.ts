// The calls that many submits or waits share. Their answers come as lines, while the jobs end.

import type { JobLine } from "../protocol/job-lines.ts";
import type { RouteBody } from "./ask.ts";
import type { Caller, CallOptions } from "./calls.ts";
import { addresses, pathOf } from "./paths.ts";

export interface GroupOptions extends CallOptions {
  /** How long the master waits for the jobs to end, in milliseconds. Defaults to 0. */
  readonly waitMs?: number | undefined;
}

/** Both calls yield the lines that have arrived together. They throw if the response is cut off. */
export interface GroupClient {
  /** Submits small jobs, and tells of each when it is stored and when it ends. Give each a key. */
  submitGroup(
    body: RouteBody<"submitJobs">,
    options?: GroupOptions,
  ): AsyncGenerator<readonly JobLine[], void, undefined>;
  /** Tells of each of these jobs when it has ended. */
  waitJobs(
    body: RouteBody<"waitJobs">,
    options?: GroupOptions,
  ): AsyncGenerator<readonly JobLine[], void, undefined>;
}

const headers = { "content-type": "application/json" };
const silenceMs = 15_000;

export function groupCalls(caller: Caller): GroupClient {
  async function* linesOf(
    name: "submitJobs" | "waitJobs",
    json: object,
    options: GroupOptions = {},
  ) {
    const { waitMs = 0 } = options;
    const request = {
      method: addresses[name][0],
      path: pathOf(name, {}, { wait: waitMs }),
      headers,
      body: JSON.stringify(json),
      silenceMs: silenceMs + waitMs,
      streams: true,
    };
    const { body } = await caller.call(request, options, async (response) => response);
    const decoder = new TextDecoder();
    let rest = "";
    for await (const chunk of body) {
      const text = rest + decoder.decode(chunk, { stream: true });
      const end = text.lastIndexOf("\n");
      rest = text.slice(end + 1);
      // Responses are trusted and not validated.
      if (end >= 0) yield JSON.parse(`[${text.slice(0, end).replaceAll("\n", ",")}]`) as JobLine[];
    }
  }
  return {
    submitGroup: (body, options) => linesOf("submitJobs", body, options),
    waitJobs: (body, options) => linesOf("waitJobs", body, options),
  };
}
