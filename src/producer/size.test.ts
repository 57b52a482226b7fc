import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { expect, test } from "vitest";

test("the producer is small, and has no Node module, no package and nothing of the SDK", async () => {
  // For the neutral platform, an import of a Node module is an error.
  const { outputFiles, metafile } = await build({
    entryPoints: ["producer/index.ts"],
    absWorkingDir: join(import.meta.dirname, ".."),
    platform: "neutral",
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
  });
  const inputs = Object.keys(metafile.inputs);
  expect(inputs.filter((path) => !/^(producer|client|protocol)\//.test(path))).toEqual([]);
  const code = outputFiles[0]?.text ?? "";
  expect(code).toContain("/v1/enqueue");
  // A fifth of it is the table of errors.
  expect(code.length).toBeLessThan(39_000);
  expect(gzipSync(code).length).toBeLessThan(16_000);
});
