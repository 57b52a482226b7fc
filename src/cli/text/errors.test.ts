import { expect, test } from "vitest";
import { describeError, exitCodeOf } from "./errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";

test("of several errors at an end the first is told, with its exit code", () => {
  const full = Object.assign(new Error("ENOSPC: no space left on device, write"), {
    code: "ENOSPC",
    syscall: "write",
    path: "/data/journal.db",
  });
  const closing = new AggregateError([full, new Error("later")]);
  const thrown = Object.assign(new Error("while closing"), {
    error: new Error(),
    suppressed: closing,
  });
  const { err } = new Cli(fakeIo(), { debug: false, noColor: false, ascii: false });
  expect(describeError(thrown, err, false)).toBe(
    "error: /data/journal.db: no space left on device.\n  fix  Free up space, or choose another location.\n",
  );
  expect(exitCodeOf(thrown)).toBe(exitCodes.limit);
});
