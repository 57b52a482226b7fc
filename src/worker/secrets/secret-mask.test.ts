import { inspect } from "node:util";
import { expect, test } from "vitest";
import { MaskedOutput, SecretMask } from "./secret-mask.ts";

const maskOf = (...values: string[]) => new SecretMask(values.map((value) => ["KEY", value]));

function outputOf(mask: SecretMask) {
  const parts: Uint8Array[] = [];
  const output = new MaskedOutput(
    () => mask,
    (_, bytes) => parts.push(bytes),
  );
  return Object.assign(output, { text: () => Buffer.concat(parts).toString() });
}

test("secrets are masked wherever the output is cut, and all else is kept", () => {
  const mask = maskOf("sésame", "sésame-2", "http://u:hunter2@proxy", "hunter2", "ends-with-s");
  const bytes = Buffer.from("1 sésame sésame-2 http://u:hunter2@proxy hunter2 ends-with-s sésa");
  for (let first = 0; first <= bytes.length; first++) {
    for (let second = first; second <= bytes.length; second++) {
      const output = outputOf(mask);
      output.push("stdout", bytes.subarray(0, first));
      output.push("stdout", bytes.subarray(first, second));
      output.push("stdout", bytes.subarray(second));
      output.flush();
      expect(output.text()).toBe("1 *** *** *** *** *** sésa");
    }
  }
});

test("only the possible beginning of a secret is held back, and only on its own stream", () => {
  const output = outputOf(maskOf("invented-key"));
  output.push("stdout", Buffer.from("in\n50% invented"));
  output.push("stderr", Buffer.from("-key"));
  expect(output.text()).toBe("in\n50% -key");
});

test("a secret is masked in URLs, forms and JSON", () => {
  const secret = 'made up/"key"+\\ü!';
  const forms = [
    encodeURIComponent(secret),
    encodeURI(secret),
    new URLSearchParams({ key: secret }).toString(),
    JSON.stringify(secret),
  ];
  expect(maskOf(secret).hide(forms.join(" "))).toBe('*** *** key=*** "***"');
  expect(maskOf(secret).nameIn(JSON.stringify({ secret }))).toBe("KEY");
});

test.each(["\n", "\r\n", "\\n"])("each line of a key is masked, if they end with %j", (end) => {
  const lines = ["-----BEGIN KEY-----", "invented1".repeat(7), "invented2".repeat(7)];
  const shown = maskOf(lines.join(end)).hide(inspect({ key: lines.join("\n") }));
  expect(shown).toContain("BEGIN KEY");
  expect(shown).not.toContain("invented");
});

test.for(['pass"wo\\rd', "pass\"w'o\\rd", "pa`ss\"w'o\\rd"])(
  "%s is masked as util.inspect quotes it",
  (secret) => {
    expect(maskOf(secret).hide(inspect({ secret }))).toMatch(/^{ secret: .\*\*\*. }$/);
  },
);
