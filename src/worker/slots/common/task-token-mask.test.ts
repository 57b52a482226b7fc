import { expect, test } from "vitest";
import { TaskTokenMask } from "./task-token-mask.ts";

const secret = "AbCdEfGhIjKlMnOpQrStUvWxYz0123456789-_aBcDE";
const pass = `skn_${secret}.7.0.1`;

function masked(chunks: readonly string[]): string {
  const mask = new TaskTokenMask(pass);
  const buffers = chunks.map((chunk) => Buffer.from(chunk));
  for (const buffer of buffers) mask.hide(buffer);
  return buffers.join("");
}

test("a task token is hidden wherever the output is cut", () => {
  const text = `SKEIN_TOKEN=${pass}\n+ curl ${pass}\n`;
  for (let first = 0; first <= text.length; first++) {
    for (let second = first; second <= text.length; second += 3) {
      const chunks = [text.slice(0, first), text.slice(first, second), text.slice(second)];
      const hidden = String.raw`skn_[\w*]{3}\*{40}\.7\.0\.1\n`;
      expect(masked(chunks)).toMatch(new RegExp(`^SKEIN_TOKEN=${hidden}\\+ curl ${hidden}$`));
    }
  }
});

test("other tokens and other text stay as they are", () => {
  const chunks = ["tasks", "kn", `skn_${"x".repeat(43)} skn_`, "zzz"];
  expect(masked(chunks)).toBe(chunks.join(""));
});
