import { describe, expect, it } from "vitest";
import { errorCauses } from "./error-causes.ts";
import { errorKinds, type ErrorCode } from "./errors.ts";

const codes = Object.keys(errorKinds) as ErrorCode[]; // the table's own keys

describe("every error code", () => {
  it.each(codes)("%s has a cause that says more than its title", (code) => {
    const cause = errorCauses[code];
    expect(cause).toMatch(/^[A-Z].{30,}\.$/);
    expect(cause).not.toContain(errorKinds[code].title);
  });
});
