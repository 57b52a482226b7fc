import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { seal, unseal } from "./sealing.ts";

describe("a sealed value", () => {
  it("opens to what was sealed, also if that is empty", async () => {
    const roundTrip = (value: string) => unseal("token", "A", seal("token", "A", value)) === value;
    await fc.assert(fc.property(fc.string({ unit: "grapheme" }), roundTrip), { examples: [[""]] });
  });

  it("is equal for an equal name and value, and otherwise shares not even its nonce", () => {
    expect(seal("token", "A", "secret")).toBe(seal("token", "A", "secret"));
    const others = [seal("token", "A", "b"), seal("token", "A", "c"), seal("token", "Ab", "")];
    expect(new Set(others.map((text) => text.slice(0, 24))).size).toBe(3);
  });

  it("does not contain the value", () => {
    const [, body = ""] = seal("token", "A", "postgres://secret").split(".");
    expect(Buffer.from(body, "base64url").includes("secret")).toBe(false);
  });

  it("stays shut for another token, another name, and after any change", () => {
    const sealed = seal("token", "A", "secret");
    expect(unseal("other", "A", sealed)).toBeUndefined();
    expect(unseal("token", "B", sealed)).toBeUndefined();
    for (let at = 0; at < sealed.length - 1; at++) {
      const changed = sealed.slice(0, at) + (sealed[at] === "A" ? "B" : "A") + sealed.slice(at + 1);
      expect(unseal("token", "A", changed)).toBeUndefined();
      expect(unseal("token", "A", sealed.slice(0, at))).toBeUndefined();
    }
  });
});
