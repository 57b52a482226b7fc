import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { limits } from "../protocol/limits.ts";
import { labelsOf } from "./options.ts";
import { findTools } from "./tools.ts";

const toolsPath = mkdtempSync(join(tmpdir(), "skein-tools-"));
writeFileSync(join(toolsPath, "conda"), "", { mode: 0o755 });
writeFileSync(join(toolsPath, "uv"), "", { mode: 0o644 });
mkdirSync(join(toolsPath, "npm"));
afterAll(() => rmSync(toolsPath, { recursive: true }));

test("a worker announces only the tools that it can run", () => {
  expect(findTools(toolsPath)).toEqual(["conda"]);
  expect(labelsOf({ id: "w", toolsPath })).toMatchObject({ "tool.conda": "on" });
});

test("the user's labels win over those of tools, also at the limit", () => {
  const off = { "tool.conda": "off" };
  expect(labelsOf({ id: "w", toolsPath, labels: off })).toMatchObject(off);
  const labels = Object.fromEntries(
    Array.from({ length: limits.labelsMax - 1 }, (_, i) => [`l${i}`, "x"]),
  );
  expect(Object.keys(labelsOf({ id: "w", toolsPath, labels }))).toHaveLength(limits.labelsMax);
});
