import { describe, expect, it } from "vitest";
import { JournalHalt } from "../halt.ts";
import { failedAppend, haltOf } from "./errors.ts";
import { checkSqliteVersion } from "./preflight.ts";

describe("the version of SQLite", () => {
  it("may be 3.51.3 or later", () => {
    for (const version of ["3.51.3", "3.51.10", "3.52.0", "4.0.0"]) checkSqliteVersion(version);
  });

  it("may not be older", () => {
    for (const version of ["3.51.2", "3.50.9", "3.9.99", "2.99.0"]) {
      expect(() => checkSqliteVersion(version)).toThrow(/can corrupt a WAL/);
    }
  });
});

describe("what SQLite answers", () => {
  const failure = (errcode: number) => Object.assign(new Error("failed"), { errcode });

  it("is a refusal where nothing was stored nor will be", () => {
    expect(failedAppend(failure(13))).toMatchObject({ kind: "refused", code: "no_space" });
    expect(failedAppend(failure(18))).toMatchObject({ kind: "refused", code: "too_large" });
    expect(failedAppend(failure(8))).toMatchObject({ kind: "refused", code: "forbidden" });
  });

  it("is unknown where the caller should look and try again", () => {
    expect(failedAppend(failure(5)).kind).toBe("unknown");
    expect(failedAppend(failure(517)).kind).toBe("unknown");
    expect(failedAppend(failure(7)).kind).toBe("unknown");
  });

  it("is a halt when an fsync, a read or a write failed, or the file was moved (J5)", () => {
    for (const code of [1034, 266, 778, 1032]) {
      expect(() => failedAppend(failure(code))).toThrow(/restart this master/);
    }
    expect(() => failedAppend(failure(11))).toThrow(/corrupt/);
  });

  it("keeps a halt that already is one", () => {
    const halt = new JournalHalt("gap", { what: "a", why: "b", todo: "c" });
    expect(haltOf(halt)).toBe(halt);
  });
});
