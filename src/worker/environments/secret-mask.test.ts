import { expect, test } from "vitest";
import { SecretMask } from "./secret-mask.ts";

test("secrets are masked wherever the output is cut, and all else is kept", () => {
  const output = Buffer.from("1 sésame sésame-2 http://u:hunter2@proxy hunter2 sésa");
  for (let at = 0; at <= output.length; at++) {
    const mask = new SecretMask(["1", "", "sésame", "sésame-2", "http://u:hunter2@proxy"]);
    const parts = [mask.push(output.subarray(0, at)), mask.push(output.subarray(at), true)];
    expect(Buffer.concat(parts).toString()).toBe("1 *** *** *** *** sésa");
  }
});
