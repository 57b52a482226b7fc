// The thread that reads and writes a master's log segments for log-store.ts.

import { join } from "node:path";
import { asError } from "../../../lib/as-error.ts";
import { isNoSpace } from "../../../lib/files/no-space.ts";
import { isSqliteNoSpace } from "../../../lib/files/sqlite-code.ts";
import { serveCalls } from "../../../lib/thread-calls.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { givenLines, jobLines } from "./job-lines.ts";
import type { LogCalls, LogFailure } from "./log-calls.ts";
import { LogSegments } from "./log-segments.ts";
import { tailStart } from "./log-tail.ts";

let segments: LogSegments | undefined;
let folder = "";

const handlers: LogCalls = {
  open(dir, segmentBytes) {
    folder = dir;
    segments = new LogSegments(dir, segmentBytes);
    return segments.damaged;
  },
  add: (body, wall) => ({ pieces: requireSegments().add(body, wall) }),
  read: (ask) => requireSegments().read(ask),
  extent: (ask) => requireSegments().extent(ask),
  tailStart: (ask) => tailStart(requireSegments(), ask),
  lines: (ask) => jobLines(requireSegments(), ask),
  given: (ask) => givenLines(requireSegments(), ask),
  prune: (ask) => requireSegments().prune(ask),
  usage: () => ({ segments: requireSegments().all.length, bytes: requireSegments().bytes }),
  close() {
    segments?.close();
    segments = undefined;
  },
};

serveCalls<LogCalls, LogFailure>(handlers, {
  encodeError: (error) => ({ code: codeOf(error), why: asError(error).message }),
});

function requireSegments(): LogSegments {
  if (!segments) throw new Error("the logs are not open");
  return segments;
}

function codeOf(error: unknown): LogFailure["code"] {
  if (error instanceof SkeinError && error.code === "invalid") return "invalid";
  return isNoSpace(error) || isSqliteNoSpace(error, join(folder, "segment")) ? "full" : "failed";
}
