import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { errorCauses } from "./error-causes.ts";
import { errorKinds, type ErrorCode } from "./errors.ts";

const document = fileURLToPath(new URL("../../docs/reference/errors.md", import.meta.url));
const codes = Object.keys(errorKinds) as ErrorCode[]; // the table's own keys

const head = `# Errors

This page lists every error code with its cause and what to do about it. \`skein explain CODE\` and the API reference
(\`/v1/reference\`) show the same text. The page is generated from \`src/protocol/errors.ts\` and
\`src/protocol/error-causes.ts\`. To update it, run \`UPDATE_GOLDEN=1 npx vitest run src/protocol/error-causes.test.ts\`.
`;

function section(code: ErrorCode): string {
  const { title, status, exit, retryable, hint } = errorKinds[code];
  const again = retryable ? "The same request may succeed later." : "";
  return `
## ${code}

**${title}.** ${errorCauses[code]}

What to do: ${hint} ${again}`
    .trimEnd()
    .concat(`\n\nHTTP ${status}, exit code ${exit}.\n`);
}

describe("every error code", () => {
  it.each(codes)("%s has a cause that says more than its title", (code) => {
    const cause = errorCauses[code];
    expect(cause).toMatch(/^[A-Z].{30,}\.$/);
    expect(cause).not.toContain(errorKinds[code].title);
  });

  it("has its section in docs/reference/errors.md", async () => {
    const text = head + codes.map(section).join("");
    if (process.env["UPDATE_GOLDEN"]) await writeFile(document, text);
    else expect(await readFile(document, "utf8")).toBe(text);
  });
});
